#!/usr/bin/env bash
# Runs the suites of some targets from one debug build, and prints one line over all of them at the end: "N passed, M failed".
#
#     .ci/test.sh test     the quick tests of behaviour, in all languages, against real servers
#     .ci/test.sh check    the rest of the gate: slow tests, linters, types, documents, the simulator, the last release
#     .ci/test.sh gate     both, in one queue
#     .ci/test.sh full [PART]...
#                          the gate in its long form, and more; the functions full_PART below are the parts
#
# Each suite writes to .build/logs, and ends with a line "<name>: N passed, M failed". One without that line has failed.
# The full tier records each suite that passes in .build/passed, and skips it while the sources and the seed stay the same.
[ "${1:-}" != full ] || export ZKCOORD_FULL=1
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# A suite is a script of .ci/suites with its arguments. These are the suites of the gate, the longest first, so that none is left to run
# alone at the end. Those that share a build come later than the one that makes it. Each of them is in a part of the full tier too.
queue=(
    simulation "rust slow" "python slow" "python quick" "rust quick" "c slow" lint "node quick" releases "python newest" libzkcoord
    grid "simulation compare" "python check" "node slow" rustdoc "c quick" "languages quick" "node check" calls house demo
)

# run_queue GREP_ARGUMENT...: runs the suites that match. Those with servers wait for much of their time, so three run side by side.
run_queue() {
    local chosen
    mapfile -t chosen < <(printf '%s\n' "${queue[@]}" | grep -E "$@")
    suites 3 "${chosen[@]}"
}

run_timed() { suites 1 {rust,python,node}" timed"; }

target_test() { run_queue 'quick|demo'; }

target_check() {
    run_queue --invert-match 'quick|demo'
    run_timed
}

target_gate() {
    run_queue .
    run_timed
}

parts=(tests searches releases servers packages documents)

full_tests() {
    suites 3 "python newest" {rust,python,c,languages,node}" slow" {python,rust,node,c,languages}" quick" demo
    run_timed
}

full_searches() {
    suites 1 "rust check"
    # Alone, because a program that waits for a processor under valgrind loses its leases.
    suites 1 "c valgrind" campaign
    suites 2 simulation fuzz threads grid "simulation compare" calls
}

full_releases() { suites 1 releases; }

full_servers() {
    suites 1 "${matrix_versions[@]/#/matrix }"
    suites 2 prometheus tooz
}

full_packages() { suites 2 packages publishing libzkcoord runtimes plain "node check"; }

full_documents() {
    suites 2 lint "python check" rustdoc docs headers house
    # They run some of the same tests, in the same folders.
    suites 1 guide oldest
}

records=
if [ "${1:-}" = full ]; then
    shift
    [ $# -gt 0 ] || set -- "${parts[@]}"
    for part; do
        [[ " ${parts[*]} " = *" $part "* ]] || { echo "there is no part \"$part\"; there are: ${parts[*]}" >&2 && exit 2; }
    done
    steps=("${@/#/full_}")
    # They would narrow a suite that is then recorded as passed.
    unset RELEASE ZKCOORD_TEST_MATCH
    tree=$(source_tree)
    records=.build/passed/$tree-$ZKCOORD_TEST_LONG_SEED
    mkdir -p "$records"
    echo "==> sources $tree, SEED=$ZKCOORD_TEST_LONG_SEED"
else
    [ $# -gt 0 ] || set -- test
    steps=("${@/#/target_}")
fi

results=$logs/results
limit=()
if [ -n "${CI:-}" ]; then
    # Ends a suite that hangs. Not at a terminal, where Ctrl+C would no longer reach the suite.
    limit=(timeout --kill-after=10s 30m)
    ! is_full || limit[2]=45m
    # Nothing is compiled a second time there.
    export CARGO_INCREMENTAL=0
fi

# run_suite "SCRIPT ARGUMENT...": runs it, and prints its results and adds them to the summary.
run_suite() {
    local name=${1// /-} words cpu line shell=$BASHPID started=$SECONDS status=0 result='^[a-z]+: ([0-9]+) passed, ([0-9]+) failed'
    if [ -n "$records" ] && [ -s "$records/$name" ]; then
        sed '/^skipped: /d; s/$/ (earlier)/' "$records/$name" | tee -a "$results/summary"
        grep '^skipped: ' "$records/$name" >>"$results/skipped" || true
        return
    fi
    read -ra words <<<"$1"
    ZKCOORD_TEST_TIMES=$results/$name.times "${limit[@]}" .ci/suites/"${words[0]}".sh "${words[@]:1}" \
        </dev/null >"$logs/$name.log" 2>&1 || status=$?
    if [[ $(grep -E "$result" "$logs/$name.log" | tail -n 1) =~ $result ]]; then add "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"; fi
    [ "$failed" != 0 ] || { [ "$status" = 0 ] && [ "$passed" != 0 ]; } || add 0 1
    [ "$failed" = 0 ] || echo "$logs/$name.log" >>"$results/broken"
    grep '^skipped: ' "$logs/$name.log" >>"$results/skipped" || true
    # The ticks of all children that this shell has waited for.
    cpu=$(awk '{ print int(($16 + $17) / 100) }' "/proc/$shell/stat")
    printf -v line '%-19s %5d passed, %d failed, %4d s, %4d s of CPU' "$1" "$passed" "$failed" $((SECONDS - started)) "$cpu"
    # After an edit during the run, it is unknown which sources have passed.
    if [ -n "$records" ] && [ "$failed" = 0 ] && [ "$(source_tree)" = "$tree" ]; then
        { echo "$line" && sed -n '/^skipped: /p' "$logs/$name.log"; } >"$records/$name"
    fi
    tee -a "$results/summary" <<<"$line"
}

# suites N SUITE...: runs N of them at a time.
suites() (
    printf '%s\n' "${@:2}" >>"$results/started"
    at_a_time "$1" run_suite "${@:2}"
)

# Prints the lines of the failures, which are hard to find in logs of this length.
report_failures() {
    local log
    while read -r log; do
        echo "==> what failed in ${log#"$PWD"/}"
        grep -E -C 4 '^test .* FAILED| FAIL \[|\*\*\*|panicked at|^error|^E  |^FAILED|^not ok|✖|: exit code|, [1-9][0-9]* failed' "$log" | head -n 150 || true
        tail -n 10 "$log"
    done <"$results/broken"
}

report_slowest() {
    compgen -G "$results/*.times" >/dev/null || return 0
    echo "==> the slowest tests, in seconds"
    awk '{ suite = FILENAME; gsub(/.*\/|\.times$/, "", suite); $1 = sprintf("%6.1f %s:", $1, suite); print }' "$results"/*.times |
        sort -rn | sed -n 1,20p | cut -c 1-150
}

rm -rf "$results"
mkdir -p "$results"
.ci/setup.sh
if [ "${steps[*]}" != target_test ]; then
    .ci/setup.sh newest-python check nextest
    # Some suites compare this build with the releases, which they take from the history.
    [ "$(git rev-parse --is-shallow-repository)" != true ] || git fetch --quiet --unshallow --tags
fi

echo "==> building"
if ! .ci/build.sh --tests >"$logs/build.log" 2>&1; then
    cat "$logs/build.log"
    echo "0 passed, 1 failed"
    exit 1
fi
export ZKCOORD_BUILT=yes
printf '%-43s %4d s\n' build $SECONDS | tee "$results/summary"

echo "==> testing; the logs are in .build/logs"
for step in "${steps[@]}"; do
    began=$SECONDS
    "$step"
    printf '%-43s %4d s\n' "==> ${step#*_}" $((SECONDS - began)) | tee -a "$results/summary"
done

echo
[ ! -e "$results/broken" ] || report_failures
report_slowest
echo "==> the suites, in $SECONDS s"
cat "$results/summary"
read -r passed failed < <(sed -nE 's/.* ([0-9]+) passed, ([0-9]+) failed.*/\1 \2/p' "$results/summary" |
    awk '{ passed += $1; failed += $2 } END { print passed + 0, failed + 0 }')
cat "$results/skipped"
# A suite that has not reported has failed.
add 0 $(($(wc -l <"$results/started") - $(grep -c ' passed, ' "$results/summary")))
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
