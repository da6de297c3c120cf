#!/usr/bin/env bash
# Programs contend for one lock and are killed in turn, elect leaders while their server stops, and share shards. See tests/languages/README.md.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

build
for program in contender candidate worker; do
    "${c11[@]}" "${warnings[@]}" -Iinclude "tests/languages/$program.c" -o "$target/debug/$program-c" \
        -pthread -L"$target/debug" -lzkcoord -Wl,-rpath,"$target/debug"
done

export CONTENDER_C=$target/debug/contender-c CONTENDER_PYTHON=$PWD/.build/venv/bin/python
export CANDIDATE_C=$target/debug/candidate-c CANDIDATE_RUST=$target/debug/candidate-rust WORKER_C=$target/debug/worker-c
for test in kill election shards; do
    count "$test" node --test --test-reporter=spec "tests/languages/$test.test.mjs"
done
finish languages
