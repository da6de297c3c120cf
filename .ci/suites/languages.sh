#!/usr/bin/env bash
# Programs in all languages share locks, leaders, shards and jobs, and must behave alike. See tests/languages/README.md.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

build
for program in contender candidate worker; do
    "${c11[@]}" "${warnings[@]}" -Iinclude "tests/languages/$program.c" -o "$target/debug/$program-c" \
        -pthread -L"$target/debug" -lzkcoord -Wl,-rpath,"$target/debug"
done
for program in outcomes service; do
    "${cpp17[@]}" "${warnings[@]}" -Iinclude "tests/languages/$program/main.cpp" -o "$target/debug/$program-cpp" \
        -pthread -L"$target/debug" -lzkcoord -Wl,-rpath,"$target/debug"
done

export CONTENDER_C=$target/debug/contender-c CONTENDER_PYTHON=$PWD/.build/venv/bin/python
export CANDIDATE_C=$target/debug/candidate-c CANDIDATE_RUST=$target/debug/candidate-rust WORKER_C=$target/debug/worker-c
export OUTCOMES_RUST=$target/debug/outcomes-rust OUTCOMES_CPP=$target/debug/outcomes-cpp SERVICE_CPP=$target/debug/service-cpp
for test in kill election shards outcomes service; do
    count "$test" node --test --test-reporter=spec "tests/languages/$test.test.mjs"
done
finish languages
