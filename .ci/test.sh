#!/usr/bin/env bash
# Runs the suites of a tier, and prints one line over all of them at the end: "N passed, M failed".
#
#     .ci/test.sh         the gate: every behaviour once, from one debug build
#     .ci/test.sh full    also long and random runs, valgrind, the optimized packages, other servers, the guide and the site
#
# 1. Build. The C programs are compiled beside it.
# 2. Run the suites with servers side by side, since they wait for much of their time: first those in Rust, which have most bounds on
#    time, beside two that mostly compile; then those in the other languages. The suites without servers run at a low priority in the gaps.
# 3. Run the timed tests alone, and likewise those under valgrind: there a program that waits for a processor loses its leases.
# 4. In the full tier, run what needs builds or servers of its own.
#
# Each suite writes to .build/logs, and ends with a line "<name>: N passed, M failed". One without that line has failed.
[ "${1:-}" != full ] || export ZKCOORD_FULL=1
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# A suite is a script of this folder with its arguments. The longest come first.
first=(rust libzkcoord releases)
second=(python c node plain languages demo)
without_servers=("plain build" lint simulation rustdoc house)
timed=("rust timed" "python timed")
! is_full || timed+=("c valgrind")

results=$logs/results
limit=()
if [ -n "${CI:-}" ]; then
    # Ends a suite that hangs. Not at a terminal, where Ctrl+C would no longer reach the suite.
    limit=(timeout --kill-after=10s 20m)
    ! is_full || limit[2]=90m
    # Nothing is compiled a second time there.
    export CARGO_INCREMENTAL=0
fi

# run_suite "SCRIPT ARGUMENT...": runs it, and prints its results and adds them to the summary.
run_suite() {
    local name=${1// /-} words started=$SECONDS status=0 result='^[a-z]+: ([0-9]+) passed, ([0-9]+) failed'
    read -ra words <<<"$1"
    ZKCOORD_TIMES=$results/$name.times "${limit[@]}" .ci/suites/"${words[0]}".sh "${words[@]:1}" \
        </dev/null >"$logs/$name.log" 2>&1 || status=$?
    if [[ $(grep -E "$result" "$logs/$name.log" | tail -n 1) =~ $result ]]; then add "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"; fi
    [ "$failed" != 0 ] || { [ "$status" = 0 ] && [ "$passed" != 0 ]; } || add 0 1
    [ "$failed" = 0 ] || echo "$logs/$name.log" >>"$results/broken"
    printf '%-13s %5d passed, %d failed, %4d s\n' "$1" "$passed" "$failed" $((SECONDS - started)) | tee -a "$results/summary"
}

# in_the_gaps SUITE...: runs them two at a time, and lowers the priority of its shell for that.
in_the_gaps() {
    renice -n 10 -p $BASHPID >/dev/null || true
    side_by_side run_suite "$@"
}

# Prints the lines of the failures, which are hard to find in logs of this length.
report_failures() {
    local log
    while read -r log; do
        echo "==> what failed in ${log#"$PWD"/}"
        grep -E -C 4 '^test .* FAILED|panicked at|^error|^E  |^FAILED|^not ok|✖|: exit code|, [1-9][0-9]* failed' "$log" | head -n 150 || true
        tail -n 10 "$log"
    done <"$results/broken"
}

report_slowest() {
    echo "==> the slowest tests, in seconds"
    awk '{ suite = FILENAME; gsub(/.*\/|\.times$/, "", suite); $1 = sprintf("%6.1f %s:", $1, suite); print }' "$results"/*.times |
        sort -rn | sed -n 1,20p | cut -c 1-150
}

rm -rf "$results"
mkdir -p "$results"
# Two suites compare this build with the releases, which they take from the history.
[ "$(git rev-parse --is-shallow-repository)" != true ] || git fetch --quiet --unshallow --tags

echo "==> building"
# The suite c reports what does not compile.
nice -n 19 .ci/suites/c.sh --compile >/dev/null 2>&1 &
if ! .ci/build.sh --tests >"$logs/build.log" 2>&1; then
    cat "$logs/build.log"
    echo "0 passed, 1 failed"
    exit 1
fi
wait
export ZKCOORD_BUILT=yes
printf '%-37s %4d s\n' build $SECONDS | tee "$results/summary"

echo "==> testing; the logs are in .build/logs"
in_the_gaps "${without_servers[@]}" &
# More at once would end no sooner, because the processors are busy, and would delay every message of a test.
(
    at_a_time 2 run_suite "${first[@]}"
    at_a_time 3 run_suite "${second[@]}"
)
wait
at_a_time 1 run_suite "${timed[@]}"
suites=$((${#first[@]} + ${#second[@]} + ${#without_servers[@]} + ${#timed[@]}))
if is_full; then
    suites=$((suites + 9))
    in_the_gaps packages fuzz threads docs &
    # The matrix runs the short forms.
    (ZKCOORD_FULL='' side_by_side run_suite matrix)
    wait
    side_by_side run_suite guide campaign prometheus tooz
fi

echo
[ ! -e "$results/broken" ] || report_failures
report_slowest
echo "==> the suites, in $SECONDS s"
cat "$results/summary"
read -r passed failed < <(sed -nE 's/.* ([0-9]+) passed, ([0-9]+) failed.*/\1 \2/p' "$results/summary" |
    awk '{ passed += $1; failed += $2 } END { print passed + 0, failed + 0 }')
count "every suite has reported" [ "$(grep -c ' passed, ' "$results/summary")" = $suites ]
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
