#!/usr/bin/env bash
# Builds the reference of the crate, and tests the Rust code in it and in the documents.
#
#     .ci/suites/rustdoc.sh docs    only runs the code of the documents
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

build
check "$kit" run -- python3 tests/docs/run.py rust
check python3 .ci/docs/guide.py --tested rust
if [ "${1:-}" = docs ]; then
    finish rustdoc
    exit
fi

log=$logs/rustdoc-tests.log

RUSTDOCFLAGS=-Dwarnings check cargo doc --package zkcoord --no-deps --quiet
status=0
workspace test --doc --no-fail-fast 2>&1 | tee "$log" || status=$?
read -r ok bad < <(awk '/^test result: / { ok += $4; bad += $6 } END { print ok + 0, bad + 0 }' "$log")
add "$ok" "$bad"
[ "$bad" != 0 ] || count "the examples compile" [ "$status" = 0 -a "$ok" != 0 ]
finish rustdoc
