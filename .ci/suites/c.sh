#!/usr/bin/env bash
# Compiles and runs the programs of tests/c with the debug build of libzkcoord, against a real server.
#
#     .ci/suites/c.sh            runs all programs with the sanitizers; in the full tier also plain
#     .ci/suites/c.sh quick|slow the part of that for `make test`, or the rest
#     .ci/suites/c.sh NAME...    runs only these programs
#     .ci/suites/c.sh valgrind   runs the plain programs under valgrind, which needs the processors for itself
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

programs=$target/c-tests
selection=(--parallel 3 --exclude-regex valgrind)
quick=(mutex counters async wrapper_exit)
if [ "${1:-}" = quick ]; then
    set -- "${quick[@]}"
elif [ "${1:-}" = slow ]; then
    shift
    selection[3]+="|^($(tr ' ' '|' <<<"${quick[*]}"))[.]"
elif [ "${1:-}" = valgrind ]; then
    shift
    export ZKCOORD_FULL=1
    selection=(--parallel 2 --exclude-regex '[.](asan|tsan|plain)$')
fi
[ $# = 0 ] || selection+=(--tests-regex "^($(tr ' ' '|' <<<"$*"))[.]")

build
# The parts of this suite share their folder and their report, so they take turns.
exec {lock}>.build/c.lock
flock $lock
cmake -S tests/c -B "$programs" -DLIBRARIES="$target/debug" -DFULL="${ZKCOORD_FULL:-}" -DCMAKE_TARGET_MESSAGES=OFF --log-level=WARNING
nice cmake --build "$programs" --parallel "$(nproc)" --target "${@:-all}"

export ZKCOORD_TESTKIT=$kit
export ZKCOORD_OBSERVER="python3 tests/c/observer.py"
export TSAN_OPTIONS=suppressions=tests/c/tsan.supp
export LD_LIBRARY_PATH=$target/debug # for dlopen: with a sanitizer it is the sanitizer that loads, and it ignores our rpath
count_report "$logs/c.xml" "$kit" run --tls -- ctest --test-dir "$programs" "${selection[@]}" --output-on-failure \
    --timeout 600 --no-tests=error --test-output-size-passed 1000000 --output-junit "$logs/c.xml"
# A program that exits with 0 halfway has not passed.
count "every program ran to its end" [ "$(grep -c '<testcase ' "$logs/c.xml")" -le "$(grep -c ' passed, [0-9]* failed$' "$logs/c.xml")" ]
finish c
