#!/usr/bin/env bash
# Runs the main Rust tests in their short forms against other versions of ZooKeeper, and those beside Curator with Curator 5.9.
#
#     .ci/suites/matrix.sh [VERSION]...    by default 3.5.9 3.6.3 3.9.5; there are also 3.8 and 3.9.4
#
# 3.8 is Debian's. No jar of 3.7 is available where the others come from.
#
# `jars.sh` gets the jars of the others. To test a version that it lacks, put that server's jars, without those of slf4j, into the
# folder VERSION of its cache.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
source .ci/tools/jars.sh

debian=$PWD/.build/jars
unset ZKCOORD_FULL

# Tests that cannot apply. A snapshot that a newer ZooKeeper wrote is prepared for the servers of `sequence`. Timed tests need
# a quiet machine.
skipped_everywhere=(sequence:: timed_)
# 3.5 has no multi-read, so no striped counters, which some tests use among others, no answers to multi-reads that could be forged,
# many locks at once cost more requests, and the connection of a client's first multi-read is lost, with a try that is under way.
# It does not count its proposals, which one test needs. 3.5 and 3.6.3 throttle nothing.
skipped_in_3_5=(striped_counter no_forged_answer a_thousand_locks_cost_few_requests with_multi_reads_only_the_first throttled_requests
    a_create_confirmed_only_after_the_session_has_moved a_create_that_is_put_off
    fresh_names_cost_a_few fresh_names_do_not_hold no_read_at_a_leader_that_was_replaced
    the_first_try_on_a_new_path of_a_crowd_that_tries of_twenty_threads_that_try_one
    locks_do_not_outlive_their_process all_kinds_of_objects one_request_reads_many_nodes a_hand_over_in_a_long_queue
    what_each_release_stored)
skipped_in_3_5+=(every_kind_of_counter_above a_deletion_removes_all_records_and_stripes short_clients_merge_all_stripes
    sums_are_exact_while_others_merge a_sum_that_is_being_taken changes_count_by_their_result the_stripes_of_clients_that_are_gone
    a_change_among_five_hundred_members nodes_share_requests_and_two_sweeps listings_and_sweeps_that_try_once
    a_close_with_nothing_to_flush)
# Without multi-reads, new paths cost more requests.
skipped_in_3_5+=(new_counters_share a_burst_of_new_keys_there a_try_of_many_free_paths)
# That lost connection withdraws the first request in a counter's queue, whose place these tests rely on.
skipped_in_3_5+=(a_client_that_may_no_longer_write damaged_and_foreign_requests every_kind_of_change_gets_its_own)
# Curator's GroupMember uses persistent watches if its own jar of ZooKeeper has them, and 3.5 has none.
skipped_in_3_5+=(members_of_curator_and_of_zkcoord)
# Quotas are enforced from 3.7 on.
skipped_in_3_5+=(a_full_quota_leaves)
# 3.5 cannot demand SASL, and has no audit log.
skipped_in_3_5+=(sasl::a_server_that_demands the_audit_log)
skipped_in_3_6=(a_full_quota_leaves throttled_requests a_create_that_is_put_off)

# use VERSION: lets the test kit start servers of this version.
use() {
    local logging=$debian/slf4j-api.jar:$debian/slf4j-simple.jar
    ZOOKEEPER_HOME=$PWD/.build/zookeeper
    unset ZOOKEEPER_CLASSPATH ZOOKEEPER_PACKAGE
    case $1 in
    3.8) ;;
    3.5.9)
        export ZOOKEEPER_CLASSPATH="$cache/3.5.9/*:$logging:$debian/metrics-core.jar:$debian/snappy-java.jar"
        export ZOOKEEPER_PACKAGE=org.apache.flink.shaded.zookeeper3.org.apache.zookeeper
        ;;
    *) export ZOOKEEPER_CLASSPATH="$cache/$1/*:$logging" ;;
    esac
    export CURATOR_CLASSPATH="$cache/3.9.4/*:$logging"
}

# any_of NAME...: prints a filter for the tests whose names contain one of these.
any_of() { echo "test(/$(tr ' ' '|' <<<"$*")/)"; }

# filter VERSION: prints a filter for the tests that apply.
filter() {
    local selected='binary(/^(core|limits|faults|interop)$/)' skipped=("${skipped_everywhere[@]}")
    case $1 in
    3.5*) skipped+=("${skipped_in_3_5[@]}") ;;
    3.6*) skipped+=("${skipped_in_3_6[@]}") ;;
    esac
    echo "$selected & not $(any_of "${skipped[@]}")"
}

[ $# -gt 0 ] || set -- "${matrix_versions[@]}"
for version in "$@" 3.9.4; do fetch_jars "$version"; done
build --tests
for version; do
    echo "--- $version"
    use "$version"
    NEXTEST_PROFILE=matrix nextest . -E "$(filter "$version")"
done
finish matrix
