#!/usr/bin/env bash
# Runs the threads of the core in many orders, under shuttle (tests/verification/threads). Needs no server.
#
#     .ci/suites/threads.sh                     each model in 2,000 orders of a fixed seed; in the full tier in 10,000, and clippy
#     .ci/suites/threads.sh RUNS SEED [NAME]    the models whose names contain NAME, in that many orders of that seed
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

options=(--quiet --locked --manifest-path tests/verification/threads/Cargo.toml)
runs=2000
if is_full; then
    runs=10000
    cargo clippy "${options[@]}" --workspace -- -D warnings
fi
[ $# -gt 0 ] || set -- $runs 1

cargo build "${options[@]}"
exec "$target/debug/zkcoord-threads" "$@"
