// The name of this platform in the names of addons, as napi-rs forms it: for example linux-x64-gnu.
'use strict'

// Not by require(), which fails in a bundle of ES modules before native.cjs can say what to do.
const { readFileSync } = process.getBuiltinModule('node:fs')

/** Returns whether the C library is musl, as on Alpine Linux. */
function isMusl() {
  try {
    // A script that names its library.
    return readFileSync('/usr/bin/ldd', 'latin1').includes('musl')
  } catch {
    // Without this, the report looks up the names of all peers.
    process.report.excludeNetwork = true
    return !process.report.getReport().header.glibcVersionRuntime
  }
}

const abi = { linux: () => (isMusl() ? '-musl' : '-gnu'), win32: () => '-msvc' }[process.platform] ?? (() => '')

module.exports = `${process.platform}-${process.arch}${abi()}`
