#!/usr/bin/env bash
# Makes the optimized builds that the suites libzkcoord and wheel need. `.ci/test.sh` runs this beside the suites before them, whose
# tests wait for most of their time. It uses half of the processors, and only while no other program wants them.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

export CARGO_BUILD_JOBS=$((($(nproc) + 1) / 2))
chrt --idle --pid 0 $$
make lib
make lib TLS=no CARGO_TARGET_DIR="$target/without-tls"
.ci/wheel.sh build
