#!/usr/bin/env bash
# Runs the tests in Rust, of core, ffi, test kit and transport, and the examples. The full tier adds the ignored tests.
#
#     .ci/suites/rust.sh                  all of that, except the next two groups
#     .ci/suites/rust.sh check            the long searches: every forged answer, the storm, and the simulator's model against real servers
#     .ci/suites/rust.sh timed            the tests whose names begin with timed_, which need a quiet machine
#     .ci/suites/rust.sh test FILTER...   the tests that these arguments of nextest select
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

searches='binary_id(/storm|conformance/) | test(no_forged_answer_ends)'
! is_full || long=(--run-ignored all)

build --tests
case ${1:-} in
test) nextest . --run-ignored all "${@:2}" ;;
check) nextest . -E "$searches" "${long[@]}" ;;
timed)
    is_full || short=(-- --skip timed_long_)
    nextest . --run-ignored all --test-threads 2 -E 'test(::timed_)' "${short[@]}"
    ;;
*)
    nextest . -E "not (test(::timed_) | $searches)" "${long[@]}"
    run_examples "$target"/debug/examples/{lock,counter,rate_limit,absent_keys}
    ;;
esac
finish rust
