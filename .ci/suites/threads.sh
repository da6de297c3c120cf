#!/usr/bin/env bash
# Runs the threads of the core in many orders, under shuttle (tests/verification/threads). Needs no server.
#
#     .ci/suites/threads.sh                     clippy, and each model in 2,000 orders of a fixed seed; in the full tier in 10,000
#     .ci/suites/threads.sh RUNS SEED [NAME]    the models whose names contain NAME, in that many orders of that seed
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

options=(--quiet --locked --manifest-path tests/verification/threads/Cargo.toml)
runs=2000
! is_full || runs=10000
if [ $# = 0 ]; then
    cargo clippy "${options[@]}" --workspace -- -D warnings
    set -- $runs 1
fi

cargo build "${options[@]}"
# The models keep lost locks on purpose, and the core warns of that in every order.
"$target/debug/zkcoord-threads" "$@" 2>&1 | grep --line-buffered -v '^zkcoord: lock '
