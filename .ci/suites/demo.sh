#!/usr/bin/env bash
# Runs the demo: builds its programs, starts a server, and lets four languages contend. See tests/demo/README.md.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

build --demo
"${c11[@]}" "${warnings[@]}" -Iinclude tests/demo/contenders/contender.c -o "$target/debug/zkcoord-demo-contender" \
    -L"$target/debug" -lzkcoord -Wl,-rpath,"$target/debug"

export PYTHONPATH=$PWD/bindings-python/python
count "demo" "$target/debug/zkcoord-demo"
finish demo
