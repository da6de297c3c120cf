#!/usr/bin/env bash
# Runs the tests in Rust, of core, ffi, test kit and transport, and the examples. The full tier adds the ignored tests.
#
#     .ci/suites/rust.sh                  all of that, except the next two groups
#     .ci/suites/rust.sh check            the random searches and the tests of scale, a few at a time
#     .ci/suites/rust.sh timed            the tests whose names begin with timed_, which need a quiet machine
#     .ci/suites/rust.sh test FILTER...   the tests that these arguments of nextest select
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

searches='binary_id(/storm|conformance/) | test(/no_forged_answer_ends|^linearizability::histories|^exactly_once::every_add/)'
# These must get through thousands of requests within a window or a short session, which they cannot do beside the other suites.
scale='binary(idle) | binary(memory) | test(/^(load|counter_crowded)::|leaves_a_backlog|with_another_buffer|keeps_no_more_records/)'
! is_full || long=(--run-ignored all)

build --tests
case ${1:-} in
test) nextest . --run-ignored all "${@:2}" ;;
check) nextest . --test-threads 3 -E "$searches | $scale" "${long[@]}" ;;
timed)
    if is_full; then .ci/setup.sh haproxy; else short=(-- --skip timed_long_); fi
    nextest . --run-ignored all --test-threads 2 -E 'test(::timed_)' "${short[@]}"
    ;;
*)
    nextest . -E "not (test(::timed_) | $searches | $scale)" "${long[@]}"
    run_examples "$target"/debug/examples/{lock,counter,rate_limit,absent_keys}
    ;;
esac
finish rust
