#!/usr/bin/env bash
# Runs the tests in Rust, of core, ffi, test kit and transport, and the examples. The full tier adds the ignored tests.
#
#     .ci/suites/rust.sh                  all of that, except the groups check and timed
#     .ci/suites/rust.sh quick|slow       the part of that for `make test`, or the rest
#     .ci/suites/rust.sh check            the random searches and the tests of scale, a few at a time
#     .ci/suites/rust.sh timed            the tests whose names begin with timed_, which need a quiet machine
#     .ci/suites/rust.sh test FILTER...   the tests that these arguments of nextest select
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

searches='binary_id(/storm|conformance/) | test(/no_forged_answer_ends|^linearizability::histories|^exactly_once::every_add/)'
usual="not (test(::timed_) | $searches | $scale)"
# Most tests that start a JVM are in these modules and programs.
own_servers=(containers group_commit lease new_paths placeholders sasl scenarios server_versions stored tls tls_files)
slow="binary(/^(faults|interop|processes)$/) | package(zkcoord-testkit) | binary(core) & test(/^($(tr ' ' '|' <<<"${own_servers[*]}"))::/)"
# The quick part keeps faults of the proxy, a leader failure, a partition, TLS and Curator.
samples=(lost_guards:: reconnect:: counter_sessions:: eight_waiters_survive_the_leader holders_beside_a_replaced_leader
    tls::a_client_with_a_certificate_locks_and_counts curators_mutexes_and_ours)
slow="($slow) - test(/$(tr ' ' '|' <<<"${samples[*]}")/)"
! is_full || long=(--run-ignored all)

cargo_test() { count_libtest "$logs/cargo-test.log" workspace test --locked --no-fail-fast "$@" --test-threads 8; }

quick_tests() {
    if command -v cargo-nextest >/dev/null; then
        nextest . -E "$usual & not ($slow)" "${long[@]}"
    else
        local modules=("${own_servers[@]/%/::}" load:: counter_crowded::)
        cargo_test --test core --test limits -- "${modules[@]/#/--skip=}" --skip={leaves_a_backlog,with_another_buffer,keeps_no_more_records}
        cargo_test --test core --test faults --test interop -- "${samples[@]}"
        echo "skipped: Rust's unit tests, because nextest is missing; \`make rust\` builds it"
    fi
}

examples=("$target"/debug/examples/{lock,counter,rate_limit,absent_keys})
build --tests
case ${1:-} in
test) nextest . --run-ignored all "${@:2}" ;;
check) nextest . --test-threads 3 -E "$searches | $scale" "${long[@]}" ;;
timed)
    is_full || short=(-- --skip timed_long_)
    nextest . --run-ignored all --test-threads 2 -E 'test(::timed_) - test(/^haproxy::/)' "${short[@]}"
    if is_full; then
        .ci/setup.sh haproxy
        nextest . --run-ignored all --test-threads 1 -E 'test(/^haproxy::/)'
    fi
    ;;
slow) nextest . -E "$usual & ($slow)" "${long[@]}" ;;
quick)
    quick_tests
    run_examples "${examples[@]}"
    ;;
*)
    nextest . -E "$usual" "${long[@]}"
    run_examples "${examples[@]}"
    ;;
esac
finish rust
