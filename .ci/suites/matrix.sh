#!/usr/bin/env bash
# Runs the main suites against several versions of ZooKeeper, and prints a table of features and versions. The locks and
# counters beside other libraries run with Curator 5.9. `make test-full` runs this.
#
#     .ci/suites/matrix.sh [VERSION]...    3.5.9 3.6.3 3.8 3.9.4 3.9.5 keeper-22 keeper-25 keeper-26, or some of them
#     .ci/suites/matrix.sh --table         the table of the last run of each version
#
# 3.8 is Debian's. The keepers are Debian's behind a proxy that imitates a generation of ClickHouse Keeper
# (`tests/kit/src/proxy/imitation.rs`). No jar of 3.7 is available where the others come from.
#
# `jars.sh` gets the jars of the others.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
source .ci/tools/jars.sh

debian=$PWD/.build/jars
logs+=/matrix
versions=("$@")
[ $# -gt 0 ] && [ "$1" != --table ] || versions=(3.5.9 3.6.3 3.8 3.9.4 3.9.5 keeper-22 keeper-25 keeper-26)

# A hang shows as a suite that was stopped, which counts as a failure.
limit_s=${MATRIX_LIMIT_S:-600}
# Suites of Rust, and the Python tests, that run against every version.
suites=(core limits faults interop)
python_tests=(tests/test_{mutex,rw_lock,reentrant_mutex,semaphore,multi_mutex,counter,window_counter,rate_limiter,miss_guard}.py)

# Tests that cannot apply. A snapshot that a newer ZooKeeper wrote is prepared for the servers of `sequence`. Timed tests need
# a quiet machine.
skipped_everywhere=(sequence:: timed_)
# 3.5 has no multi-read, so no striped counters, which some tests use among others, no answers to multi-reads that could be forged,
# many locks at once cost more requests, and the connection of a client's first multi-read is lost, with a try that is under way.
# It does not count its proposals, which one test needs. 3.5 and 3.6.3 throttle nothing.
skipped_in_3_5=(striped_counter keeper::no_generation keeper::each_operation keeper::it_works no_forged_answer a_thousand_locks_cost_few_requests with_multi_reads_only_the_first throttled_requests
    a_create_confirmed_only_after_the_session_has_moved a_create_that_is_put_off
    fresh_names_cost_a_few fresh_names_do_not_hold no_read_at_a_leader_that_was_replaced
    the_first_try_on_a_new_path of_a_crowd_that_tries of_twenty_threads_that_try_one
    locks_do_not_outlive_their_process all_kinds_of_objects one_request_reads_many_nodes a_hand_over_in_a_long_queue
    what_each_release_stored)
skipped_in_3_5+=(every_kind_of_counter_above a_deletion_removes_all_records_and_stripes short_clients_merge_all_stripes
    sums_are_exact_while_others_merge a_sum_that_is_being_taken changes_count_by_their_result the_stripes_of_clients_that_are_gone
    a_change_among_five_hundred_members nodes_share_requests_and_two_sweeps listings_and_sweeps_that_try_once
    a_close_with_nothing_to_flush)
# Without multi-reads, new paths cost more requests. The lock directories of that lost connection are left to the server.
skipped_in_3_5+=(a_job_with_a_new_key_costs a_new_counter_costs new_counters_share a_client_deletes_the_idle_directories)
# Curator's GroupMember uses persistent watches if its own jar of ZooKeeper has them, and 3.5 has none.
skipped_in_3_5+=(members_of_curator_and_of_zkcoord)
# Quotas are enforced from 3.7 on.
skipped_in_3_5+=(a_full_quota_leaves)
# 3.5 cannot demand SASL, and has no audit log.
skipped_in_3_5+=(sasl::a_server_that_demands the_audit_log)
skipped_in_3_6=(a_full_quota_leaves throttled_requests a_create_that_is_put_off)
# Each generation of Keeper runs the main tests of each recipe. A name also selects those that end with it, like `multi_mutex::`.
# `keeper::` has the tests of lost connections there, with proxies of its own, and runs with the other versions.
selected_in_keeper=(mutex:: rw_lock:: semaphore:: election:: once:: fenced_writes:: counter:: unique_numbers:: sweep:: objects::
    groups:: value:: rate_limiter:: miss_guard::)
# These need a session that outlasts its connection.
skipped_in_keeper=(a_lost_reply_is_indeterminate that_waits_for_a_connection a_run_that_is_under_way_counts a_forget_times_out_only
    a_report_goes_on_although the_end_of_a_run_does_not_wait a_lost_lock_whose_node_still_exists a_swallowed_reply_to_a_downgrade
    a_waiter_acquires_after_an_outage a_sweep_goes_on_after_lost_responses a_loaded_value_is_returned_whatever
    a_block_whose_reply_is_lost)
# These count on the requests that are sent. Without create2, a lock's create goes out as a multi, which uses two sequence numbers.
skipped_in_keeper+=(an_acquire_sends_create_and_list lookups_and_verdicts_send a_permit_that_is_deleted_before_its_holder
    a_waiter_behind_its_own_client_watches a_start_that_is_not_confirmed_in_time)
# These need multi-reads.
skipped_in_keeper_22=(striped_counter all_kinds_of_objects one_request_reads_many_nodes a_change_among_five_hundred_members
    the_stripes_of_clients_that_are_gone nodes_share_requests_and_two_sweeps a_close_with_nothing_to_flush)
# Peers and several servers are not behind the proxy, or need what Keeper lacks.
suites_of_keeper=(core limits)
python_tests_of_keeper=(tests/test_{semaphore,counter}.py)

# use VERSION: lets the test kit start servers of this version.
use() {
    local logging=$debian/slf4j-api.jar:$debian/slf4j-simple.jar
    ZOOKEEPER_HOME=$PWD/.build/zookeeper
    unset ZOOKEEPER_CLASSPATH ZOOKEEPER_PACKAGE ZOOKEEPER_IMITATION
    case $1 in
    3.8) ;;
    keeper-*) export ZOOKEEPER_IMITATION=$1 ;;
    3.5.9)
        export ZOOKEEPER_CLASSPATH="$cache/3.5.9/*:$logging:$debian/metrics-core.jar:$debian/snappy-java.jar"
        export ZOOKEEPER_PACKAGE=org.apache.flink.shaded.zookeeper3.org.apache.zookeeper
        ;;
    *) export ZOOKEEPER_CLASSPATH="$cache/$1/*:$logging" ;;
    esac
    export CURATOR_CLASSPATH="$cache/3.9.4/*:$logging"
}

# skips VERSION: prints the arguments that select tests, and leave out those that cannot apply.
skips() {
    local names=("${skipped_everywhere[@]}") name
    case $1 in
    3.5*) names+=("${skipped_in_3_5[@]}") ;;
    3.6*) names+=("${skipped_in_3_6[@]}") ;;
    keeper-22) names+=("${skipped_in_keeper[@]}" "${skipped_in_keeper_22[@]}") ;;
    keeper-*) names+=("${skipped_in_keeper[@]}") ;;
    esac
    [[ $1 != keeper-* ]] || printf '%s\n' "${selected_in_keeper[@]}"
    for name in "${names[@]}"; do printf '%s\n' --skip "$name"; done
}

# run_rust VERSION SUITE: adds a line "SUITE FEATURE VERSION PASSED FAILED SKIPPED" per module of the suite to the results. The
# tests that were skipped count for the whole suite.
run_rust() {
    local version=$1 suite=$2 log=$logs/$1-$2.log status=0 skip=() program
    program=$(program "$suite")
    mapfile -t skip < <(skips "$version")
    (cd core && timeout "$limit_s" "$program" --test-threads 4 "${skip[@]}") >"$log" 2>&1 || status=$?
    awk -v suite="$suite" -v version="$version" -v status="$status" '
        /^test .*::.* \.\.\. (ok|FAILED)/ {
            split($2, names, "::")
            name = names[1]
            features[name] = 1
            if ($0 ~ /\.\.\. ok/) passed[name]++; else failed[name]++
            if ($0 ~ /FAILED/) bad = 1
        }
        /^test result: / { for (i = 2; i <= NF; i++) if ($i == "filtered") skipped = $(i - 1) }
        END {
            for (name in features) print suite, name, version, passed[name] + 0, failed[name] + 0, 0
            if (skipped) print suite, "(skipped)", version, 0, 0, skipped
            # Stopped, or aborted.
            if (status != 0 && !bad) print suite, "(unfinished)", version, 0, 1, 0
        }' "$log" >>"$logs/results-$version"
}

# run_operations VERSION: adds a line "operation NAME VERSION yes" or "no" per operation of the server to the results.
run_operations() {
    local version=$1 program
    program=$(program core)
    (cd core && "$program" --nocapture the_operations_of_the_server) 2>/dev/null |
        awk -v version="$version" '$1 == "operation" { print $1, $2, version, $3 }' >>"$logs/results-$version"
}

# program SUITE: prints the absolute path of the test program.
program() { sed -nE 's#.*"executable":"([^"]*/deps/'"$1"'-[0-9a-f]+)".*#\1#p' "$artifacts"; }

run_python() {
    local version=$1 log=$logs/$1-python.log file skip=() files=("${python_tests[@]}")
    [[ $version != keeper-* ]] || files=("${python_tests_of_keeper[@]}")
    # It starts a server through `zkcoord.testing`, which does not find the classes in the jar of 3.5.9: they have been renamed there.
    [ "$version" != 3.5.9 ] || skip=(-k "not without_a_server_the_caller_chooses")
    for file in "${files[@]}"; do
        log=$logs/$version-python-$(basename "$file" .py).log
        (cd bindings-python && timeout "$limit_s" ../.build/venv/bin/pytest --quiet "${skip[@]}" "$file") >"$log" 2>&1 || true
        local ok bad left
        ok=$(grep -oE '[0-9]+ passed' "$log" | tail -n 1 | cut -d ' ' -f 1) || true
        bad=$({ grep -oE '[0-9]+ (failed|error)' "$log" || true; } | awk '{ n += $1 } END { print n + 0 }')
        # No result at all is a failure.
        [ -n "$ok$bad" ] && [ "${ok:-0}$bad" != 00 ] || bad=1
        left=$({ grep -oE '[0-9]+ (skipped|deselected)' "$log" || true; } | awk '{ n += $1 } END { print n + 0 }')
        file=${file#tests/test_}
        echo "python ${file%.py} $version ${ok:-0} $bad $left" >>"$logs/results-$version"
    done
}

run_version() {
    local version=$1 suite started
    use "$version"
    run_operations "$version"
    [[ $version != keeper-* ]] || local suites=("${suites_of_keeper[@]}")
    for suite in "${suites[@]}"; do
        started=$SECONDS
        run_rust "$version" "$suite"
        echo "--- $version $suite: $((SECONDS - started)) s"
    done
    if [ "${MATRIX_PYTHON:-yes}" != no ]; then
        started=$SECONDS
        run_python "$version"
        echo "--- $version python: $((SECONDS - started)) s"
    fi
}

# Prints the tables, with a column for each version: modules, with "passed/failed" in each cell, then whole suites, with
# "passed/failed/skipped", and the operations of the servers.
table() {
    sort "${results[@]}" | awk -v versions="${versions[*]}" '
        function line(name, cells, i) {
            printf "%-36s", name
            for (i = 1; i <= columns; i++) printf "%12s", (cells, version[i]) in cell ? cell[cells, version[i]] : "-"
            print ""
        }
        function head(title, i) {
            printf "\n%-36s", title
            for (i = 1; i <= columns; i++) printf "%12s", version[i]
            print ""
        }
        $1 == "operation" { cell[$2, $3] = $4; if (!($2 in seen)) { seen[$2] = 1; operations[++known] = $2 }; next }
        {
            row = $1 " " $2
            if (!(row in seen) && $4 + $5 > 0) { seen[row] = 1; rows[++count] = row }
            cell[row, $3] = $4 "/" $5
            if (!($1 in seen)) { seen[$1] = 1; suites[++all] = $1 }
            passed[$1, $3] += $4; failed[$1, $3] += $5; skipped[$1, $3] += $6
            cell[$1, $3] = passed[$1, $3] "/" failed[$1, $3] "/" skipped[$1, $3]
        }
        END {
            columns = split(versions, version, " ")
            head("passed/failed")
            for (r = 1; r <= count; r++) line(rows[r], rows[r])
            head("passed/failed/skipped")
            for (r = 1; r <= all; r++) line(suites[r], suites[r])
            head("operation")
            for (r = 1; r <= known; r++) line(operations[r], operations[r])
        }'
    printf '\nskipped everywhere: %s\nin 3.5: %s\nin 3.6: %s\n' "${skipped_everywhere[*]}" "${skipped_in_3_5[*]}" "${skipped_in_3_6[*]}"
    printf 'the keepers run only: %s\nskipped there: %s\nin keeper-22: %s\n' "${selected_in_keeper[*]}" \
        "${skipped_in_keeper[*]}, and the suites with peers and several servers" "${skipped_in_keeper_22[*]}"
    echo "3.7 was not tested: there is no jar"
    add "$(sum 4)" "$(sum 5)"
    finish matrix
}

# sum FIELD: adds up a field of the results of tests.
sum() {
    awk -v field="$1" '$1 != "operation" { n += $field } END { print n + 0 }' "${results[@]}"
}

mkdir -p "$logs"
results=()
for version in "${versions[@]}"; do results+=("$logs/results-$version"); done
if [ "${1:-}" = --table ]; then
    touch "${results[@]}"
    table
    exit
fi
for file in "${results[@]}"; do : >"$file"; done
for version in "${versions[@]}" 3.9.4; do fetch_jars "$version"; done
build --tests

# The tests wait for much of their time.
side_by_side run_version "${versions[@]}"
table
