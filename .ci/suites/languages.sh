#!/usr/bin/env bash
# Programs in all languages share locks, leaders, shards and jobs, and must behave alike. See tests/languages/README.md.
#
#     .ci/suites/languages.sh [TEST]...    TEST is kill, election, shards, restart, outcomes, endings, stopping, service, deploy, paid_api or why; the default is all
#     .ci/suites/languages.sh quick|slow   the part of that for `make test`, or the rest
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

quick=(kill election shards)
slow=(restart outcomes endings stopping service deploy paid_api why)
case ${1:-} in
quick) set -- "${quick[@]}" ;;
slow) set -- "${slow[@]}" ;;
'') set -- "${quick[@]}" "${slow[@]}" ;;
esac

build
for program in contender candidate worker restart/main why/main; do
    "${c11[@]}" "${warnings[@]}" -Iinclude "tests/languages/$program.c" -o "$target/debug/${program%/main}-c" \
        -pthread -L"$target/debug" -lzkcoord -Wl,-rpath,"$target/debug"
done
for program in "$@"; do
    [ -e "tests/languages/$program/main.cpp" ] || continue
    "${cpp17[@]}" "${warnings[@]}" -Iinclude "tests/languages/$program/main.cpp" -o "$target/debug/$program-cpp" \
        -pthread -L"$target/debug" -lzkcoord -Wl,-rpath,"$target/debug"
done

export CONTENDER_C=$target/debug/contender-c CONTENDER_PYTHON=$PWD/.build/venv/bin/python
export CANDIDATE_C=$target/debug/candidate-c CANDIDATE_RUST=$target/debug/candidate-rust WORKER_C=$target/debug/worker-c
export OUTCOMES_RUST=$target/debug/outcomes-rust OUTCOMES_CPP=$target/debug/outcomes-cpp SERVICE_CPP=$target/debug/service-cpp
export RESTART_C=$target/debug/restart-c RESTART_CPP=$target/debug/restart-cpp RESTART_RUST=$target/debug/restart-rust
export ENDINGS_RUST=$target/debug/endings-rust ENDINGS_CPP=$target/debug/endings-cpp
export STOPPING_RUST=$target/debug/stopping-rust STOPPING_CPP=$target/debug/stopping-cpp DEPLOY_CPP=$target/debug/deploy-cpp
export WHY_C=$target/debug/why-c WHY_CPP=$target/debug/why-cpp WHY_RUST=$target/debug/why-rust
for test in "$@"; do
    count "$test" node --test --test-reporter=spec "tests/languages/$test.test.mjs"
done
if is_full && [[ $* = *service* ]]; then
    ZKCOORD_TEST_LONG_STEPS=1 ZKCOORD_FULL=0 count "service with long steps" node --test --test-reporter=spec tests/languages/service.test.mjs
fi
finish languages
