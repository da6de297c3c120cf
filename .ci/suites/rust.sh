#!/usr/bin/env bash
# Runs the tests in Rust, of core, ffi, test kit and transport, and the examples. The full tier adds the ignored tests.
#
#     .ci/suites/rust.sh                  all of that, except the groups check and timed
#     .ci/suites/rust.sh quick|slow       the part of that for `make test`, or the rest
#     .ci/suites/rust.sh check            the random searches and the tests of scale, a few at a time, for the full tier
#     .ci/suites/rust.sh timed            the tests whose names begin with timed_, which need a quiet machine
#     .ci/suites/rust.sh test FILTER...   the tests that these arguments of nextest select
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

! is_full || long=(--run-ignored all)

# tier PROFILE ARGUMENT...: runs a profile of .config/nextest.toml.
tier() { NEXTEST_PROFILE=$1 nextest . "${@:2}"; }

cargo_test() { count_libtest "$logs/cargo-test.log" workspace test --locked --no-fail-fast "$@" --test-threads 8; }

# Approximates the profile `quick`, because `cargo test` has no filter expressions.
quick_without_nextest() {
    cargo_test --lib --bins --test layers --
    cargo_test --test core --test limits -- --skip={leaves_a_backlog,load::,counter_crowded::} \
        --skip={containers,group_commit,lease,new_paths,directory_data,sasl,scenarios,server_versions,stored,tls,tls_files}::
    cargo_test --test core --test faults --test interop -- {lost_guards,overruns,unseen_losses,reconnect,counter_sessions}:: curators_mutexes_and_ours \
        eight_waiters_survive_the_leader holders_beside_a_replaced_leader tls::a_client_with_a_certificate_locks_and_counts
}

examples=("$target"/debug/examples/{lock,counter,rate_limit,absent_keys})
build --tests
case ${1:-} in
test) nextest . --run-ignored all "${@:2}" ;;
check) tier check "${long[@]}" ;;
timed)
    is_full || short=(-- --skip timed_long_)
    tier timed --run-ignored all "${short[@]}"
    if is_full; then
        .ci/setup.sh haproxy
        tier haproxy --run-ignored all
    fi
    ;;
slow)
    .ci/setup.sh nextest
    PYO3_BUILD_EXTENSION_MODULE=1 PYO3_NO_PYTHON=1 check python3 .ci/tools/tiers.py
    tier slow "${long[@]}"
    ;;
quick)
    if command -v cargo-nextest >/dev/null; then tier quick "${long[@]}"; else quick_without_nextest; fi
    run_examples "${examples[@]}"
    ;;
*)
    tier quick "${long[@]}"
    tier slow "${long[@]}"
    run_examples "${examples[@]}"
    ;;
esac
finish rust
