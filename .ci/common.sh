# Shared by the suites of this folder, which source it: `source "$(dirname "${BASH_SOURCE[0]}")/common.sh"`. It changes to the
# root of the repository, sets the paths and compilers below, and counts checks.
# shellcheck shell=bash disable=SC2034 # the variables are for the suites
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Absolute, because suites run programs in other folders.
target=${CARGO_TARGET_DIR:-target}
mkdir -p "$target"
target=$(cd "$target" && pwd)
export CARGO_TARGET_DIR=$target

warnings=(-Wall -Wextra -Wconversion -Wpedantic -Werror)
c11=(gcc -std=c11)
cpp17=(g++ -std=c++17)
cpp20=(g++ -std=c++20)

passed=0
failed=0

# count DESCRIPTION COMMAND...: counts one check, which fails if the command does.
count() {
    local description=$1
    shift
    if "$@"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "FAILED: $description" >&2
    fi
}

# check COMMAND...: prints a command and counts it as one check, without a description of its own.
check() {
    echo "--- $*"
    count "$*" "$@"
}

# add PASSED FAILED: adds the results of a test program.
add() {
    passed=$((passed + $1))
    failed=$((failed + $2))
}

# side_by_side FUNCTION NAME...: calls the function for two names at a time, and adds up their results. A call that breaks off counts
# as a failure.
side_by_side() {
    local name results passed_there failed_there
    results=$(mktemp -d)
    for name in "${@:2}"; do
        while [ "$(jobs -pr | wc -l)" -ge 2 ]; do wait -n || true; done
        (
            passed=0 failed=0
            "$1" "$name"
            echo "$passed $failed" >"$results/$(basename "$name")"
        ) &
    done
    wait
    for name in "${@:2}"; do
        read -r passed_there failed_there <"$results/$(basename "$name")" || passed_there=0 failed_there=1
        add "$passed_there" "$failed_there"
    done
    rm -r "$results"
}

# finish SUITE: prints the line that .ci/test.sh adds up, and fails if a check did.
finish() {
    echo "$1: $passed passed, $failed failed"
    [ "$failed" = 0 ]
}

# Builds libzkcoord, the test kit and the Rust programs of the tests. Always all of them: for another selection cargo would compile the
# core again, with other features of its dependencies.
build_programs() { cargo build --quiet --package zkcoord-ffi --package zkcoord-testkit --package zkcoord-demo; }

# link_soname FOLDER: adds the name by which programs load libzkcoord.so, as in an installation.
link_soname() { ln -sfn libzkcoord.so "$1/libzkcoord.so.0"; }

# unpack RELEASE: takes the sources of a release from the history, and prints their folder.
unpack() {
    local folder=$PWD/.build/releases/$1
    git rev-parse --quiet --verify "$1^{commit}" >/dev/null || {
        echo "the release $1 is not in this clone: run 'git fetch --unshallow --tags'" >&2
        return 1
    }
    mkdir -p "$folder"
    git archive "$1" | tar -x -C "$folder" && echo "$folder"
}
