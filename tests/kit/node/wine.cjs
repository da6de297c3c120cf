// Wine 8 cannot set the delay of TCP keepalive, so every fetch() would fail. .ci/suites/platforms.sh preloads this file.
'use strict'

process.binding('tcp_wrap').TCP.prototype.setKeepAlive = () => 0
