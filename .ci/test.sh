#!/usr/bin/env bash
# Runs every suite, and prints one line over all of them at the end: "N passed, M failed". A suite ends with a line
# "<name>: N passed, M failed"; a suite without that line, or one that ran no test, counts as a failure.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

suites=(house rust c libzkcoord python wheel node releases contention demo)
logs=.build/logs
mkdir -p $logs
passed=0 failed=0 summary=() broken=()
# Ends a suite that hangs, so that the others still run. Not at a terminal, where Ctrl+C would no longer reach the suite.
limit=()
if [ -n "${CI:-}" ]; then
    limit=(timeout --kill-after=10s 30m)
    # Nothing is compiled a second time there.
    export CARGO_INCREMENTAL=0
fi

# Two suites compare this build with the releases, which they take from the history.
[ "$(git rev-parse --is-shallow-repository)" != true ] || git fetch --quiet --unshallow --tags

# In a process group of its own, so that its compilers end with this script.
set -m
"${limit[@]}" .ci/build-ahead.sh </dev/null >$logs/build-ahead.log 2>&1 &
builder=$!
set +m
trap '[ -z "$builder" ] || kill -- "-$builder" 2>/dev/null' EXIT

for suite in "${suites[@]}"; do
    echo "==> $suite"
    started=$SECONDS
    if [ "$suite" = libzkcoord ]; then
        echo "--- waiting for the optimized builds, see $logs/build-ahead.log"
        # After a failure the suites build for themselves, and report it.
        if wait "$builder"; then export WHEEL_IS_BUILT=yes; fi
        builder=
    fi
    "${limit[@]}" .ci/"$suite".sh 2>&1 | tee "$logs/$suite.log"
    status=${PIPESTATUS[0]}
    line=$(grep -E "^$suite: [0-9]+ passed, [0-9]+ failed$" "$logs/$suite.log" | tail -n 1)
    read -r ok bad < <(sed -E 's/^[^:]*: ([0-9]+) passed, ([0-9]+) failed$/\1 \2/' <<<"${line:-x: 0 passed, 0 failed}")
    # A suite that broke off or ran no test has failed, even if none of its tests did.
    if [ "$bad" = 0 ] && { [ "$status" != 0 ] || [ "$ok" = 0 ]; }; then bad=1; fi
    passed=$((passed + ok)) failed=$((failed + bad))
    [ "$bad" = 0 ] || broken+=("$logs/$suite.log")
    summary+=("$(printf '%-10s %4d passed, %d failed, %d s' "$suite" "$ok" "$bad" $((SECONDS - started)))")
done

# The lines of the failures again, which are hard to find in logs of this length.
if [ ${#broken[@]} -gt 0 ]; then
    echo
    echo "==> what failed"
    grep -hE -C 4 '^test .* FAILED$|panicked at|^unformatted:|^FAILED|^not ok|✖|: exit code|, [1-9][0-9]* failed' "${broken[@]}" | head -n 200
fi

echo
printf '%s\n' "${summary[@]}"
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
