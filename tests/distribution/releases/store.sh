#!/usr/bin/env bash
# Writes the fixture of a release, stored/RELEASE.txt: builds its libzkcoord, and lists what store.cpp stores with it.
#
#     tests/distribution/releases/store.sh RELEASE [CHECKOUT]
#
# CHECKOUT is the absolute path of the release's sources. By default they are taken from the history.
source "$(dirname "${BASH_SOURCE[0]}")/../../../.ci/common.sh"

release=$1
checkout=${2:-$(unpack "$release")}
libraries=$checkout/target/debug

build
(cd "$checkout" && CARGO_TARGET_DIR=target cargo build --quiet --package zkcoord-ffi --package zkcoord-testkit --package zkcoord-demo)
link_soname "$libraries"
"${cpp17[@]}" -I"$checkout/include" tests/distribution/releases/store.cpp -o "$libraries/store" -L"$libraries" -Wl,-rpath,"$libraries" -lzkcoord
nodes=$("$target/debug/zkcoord-testkit" run -- .build/venv/bin/python tests/distribution/releases/stored.py "$libraries/store")
echo "$nodes" >"tests/distribution/releases/stored/$release.txt"
