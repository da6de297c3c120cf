#!/usr/bin/env bash
# Runs the tests in Rust, of core, ffi, test kit and transport, and the examples. The full tier adds the ignored tests.
#
#     .ci/suites/rust.sh          all of that, but for the tests whose names begin with timed_
#     .ci/suites/rust.sh timed    only those, which need a quiet machine
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

# Most tests wait for most of their time.
options=(--test-threads 4 --skip timed_)
[ "${1:-}" != timed ] || options=(--test-threads 2 timed_)
! is_full || options+=(--include-ignored)

# Prints "FOLDER PROGRAM" for each test program of the build. That of the faults runs longest, and comes first.
test_programs() {
    sed -nE 's#.*"manifest_path":"([^"]*)/Cargo.toml".*"test":true\},"features".*"executable":"([^"]*)".*#\1\t\2#p' "$artifacts" |
        awk '{ print !/deps\/faults-/, $0 }' | sort | cut -d ' ' -f 2-
}

# Runs a test program as cargo would, which would hold the lock on the build while it runs.
run_program() {
    local folder=${1%$'\t'*} program=${1#*$'\t'} name log status=0 result='^test result: .* ([0-9]+) passed; ([0-9]+) failed'
    name=$(basename "${program%-*}") log=$(mktemp)
    # The times of tests are an unstable option of the harness.
    (cd "$folder" && RUSTC_BOOTSTRAP=1 "$program" -Zunstable-options --report-time "${options[@]}") >"$log" 2>&1 || status=$?
    printf -- '--- %s\n%s\n' "$name" "$(<"$log")"
    sed -nE "s/^test (\S+) .*<([0-9.]+)s>$/\2 $name \1/p" "$log" | note_times
    if [[ $(grep '^test result: ' "$log" | tail -n 1) =~ $result ]]; then add "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"; fi
    # A program that aborts has no result.
    [ "$status" = 0 ] || [ "$failed" != 0 ] || count "$name: exit code $status" false
    rm "$log"
}

build --tests
mapfile -t programs < <(test_programs)
if [ "${1:-}" = timed ]; then
    at_a_time 1 run_program "${programs[@]}"
else
    side_by_side run_program "${programs[@]}"
    run_examples "$target"/debug/examples/{lock,counter,rate_limit,absent_keys}
fi
finish rust
