# Shared by the suites of this folder, which source it: `source "$(dirname "${BASH_SOURCE[0]}")/common.sh"`. It changes to the
# root of the repository, sets the paths and compilers below, and counts checks.
# shellcheck shell=bash disable=SC2034 # the variables are for the suites
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# On other systems, whose bash may not even parse this file, the setup stops with advice.
[ "$(uname -s)" = Linux ] || exec .ci/setup.sh

# The user's settings for zkcoord must not reach the tests. With --with-server, a suite has called itself, and they are the kit's.
if [ "${1:-}" != --with-server ]; then
    for variable in "${!ZKCOORD_@}"; do
        [[ $variable =~ ^ZKCOORD_(TEST|FULL$|BUILT$) ]] || unset "$variable"
    done
fi

# Absolute, because suites run programs in other folders.
target=${CARGO_TARGET_DIR:-target}
mkdir -p "$target"
target=$(cd "$target" && pwd)
export CARGO_TARGET_DIR=$target

warnings=(-Wall -Wextra -Wconversion -Wpedantic -Werror)
# Compilers give way to the tests beside them.
c11=(nice gcc -std=c11)
cpp17=(nice g++ -std=c++17)
cpp20=(nice g++ -std=c++20)

logs=$PWD/.build/logs
mkdir -p "$logs"
kit=$target/debug/zkcoord-testkit
# Cargo's messages about the debug build, which name its files.
artifacts=$target/debug/artifacts.json
# The pinned tools, and the Python that has the package.
PATH=$PWD/.build/venv/bin:$PWD/.build/bin:$PATH
# For `zkcoord dev` and zkcoord.testing.
export ZOOKEEPER_HOME=${ZOOKEEPER_HOME:-$PWD/.build/zookeeper}

# The servers that the matrix runs by default. All other suites use 3.8.
matrix_versions=(3.5.9 3.6.3 3.9.5)

passed=0
failed=0

# Succeeds in the full tier, which adds the long forms of tests and the optimized packages.
is_full() { [ "${ZKCOORD_FULL:-}" = 1 ]; }

# Prints git's hash of the sources, including changes and files that are not committed.
source_tree() (
    folder=$(mktemp -d)
    trap 'rm -r "$folder"' EXIT
    cp -p "$(git rev-parse --git-path index)" "$folder"
    export GIT_INDEX_FILE=$folder/index
    git add --all && git write-tree
)

# The seed of the long random tests follows from the sources, so that one commit always gets the same inputs.
if is_full && [ -z "${ZKCOORD_TEST_LONG_SEED:-}" ]; then
    export ZKCOORD_TEST_LONG_SEED=$((16#$(source_tree | cut -c 1-7)))
fi

# Reads lines "SECONDS TEST", and keeps them for the list of the slowest tests.
note_times() { cat >>"${ZKCOORD_TEST_TIMES:-/dev/null}"; }

# count DESCRIPTION COMMAND...: counts one check, which fails if the command does.
count() {
    local description=$1 started=$SECONDS
    shift
    if "$@"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "FAILED: $description" >&2
    fi
    note_times <<<"$((SECONDS - started)) $description"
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

# count_report REPORT COMMAND...: runs a command that writes this JUnit report, and adds its results.
count_report() {
    local status=0 ok bad
    rm -f "$1"
    "${@:2}" || status=$?
    read -r ok bad < <(python3 .ci/tools/junit.py "$1")
    add "$ok" "$bad"
    [ "$status" = 0 ] || [ "$bad" != 0 ] || count "${*:2}: exit code $status" false
}

# at_a_time N FUNCTION NAME...: calls the function for N names at a time, and adds up their results. A call that breaks off counts as
# a failure.
at_a_time() {
    local name number=0 counts passed_there failed_there
    counts=$(mktemp -d)
    for name in "${@:3}"; do
        while [ "$(jobs -pr | wc -l)" -ge "$1" ]; do wait -n || true; done
        number=$((number + 1))
        (
            passed=0 failed=0
            "$2" "$name"
            echo "$passed $failed" >"$counts/$number"
        ) &
    done
    wait
    for (( ; number > 0; number--)); do
        read -r passed_there failed_there <"$counts/$number" || passed_there=0 failed_there=1
        add "$passed_there" "$failed_there"
    done
    rm -r "$counts"
}

# side_by_side FUNCTION NAME...
side_by_side() { at_a_time 2 "$@"; }

# finish SUITE: prints the line that .ci/test.sh adds up, and fails if a check did or if none ran.
finish() {
    [ $((passed + failed)) -gt 0 ] || count "$1 ran a test" false
    echo "$1: $passed passed, $failed failed"
    [ "$failed" = 0 ]
}

# workspace COMMAND ARGUMENT...: runs cargo for all packages. For another selection it would compile the core again, with other features
# of its dependencies. The module for Python has the stable ABI, so it needs no interpreter.
workspace() { PYO3_BUILD_EXTENSION_MODULE=1 PYO3_NO_PYTHON=1 cargo "$1" --workspace "${@:2}"; }

# count_libtest LOG COMMAND...: runs Rust tests without nextest, and adds their results.
count_libtest() {
    local status=0 ok bad
    "${@:2}" 2>&1 | tee "$1" || status=$?
    read -r ok bad < <(awk '/^test result/ { ok += $4; bad += $6 } END { print ok + 0, bad + 0 }' "$1")
    add "$ok" "$bad"
    [ "$status" = 0 ] || [ "$bad" != 0 ] || count "${*:2}: exit code $status" false
}

# nextest WORKSPACE ARGUMENT...: runs Rust tests, and adds their results. Each has its own process, so the kit starts the shared servers.
nextest() {
    .ci/setup.sh nextest
    PYO3_BUILD_EXTENSION_MODULE=1 PYO3_NO_PYTHON=1 count_report "$1/target/nextest/${NEXTEST_PROFILE:-default}/junit.xml" \
        "$kit" run --tls -- "$kit" run -- \
        cargo nextest run --manifest-path "$1/Cargo.toml" --locked --workspace --tests "${@:2}"
}

# build [--tests]: makes the debug build, unless .ci/test.sh has made it for all suites.
build() {
    [ -n "${ZKCOORD_BUILT:-}" ] || .ci/build.sh "$@"
    export ZKCOORD_BUILT=yes
}

# run_example FILE: runs a program of examples/ against the server of ZKCOORD_HOSTS.
run_example() {
    case $1 in
    *.py) timeout 60 python "$1" ;;
    *.mjs) timeout 60 node "$1" ;;
    *) timeout 60 "$1" ;;
    esac
}

# run_examples FILE...: counts a check for each example. They share one server.
run_examples() {
    local server hosts file input
    # The server ends when its input is closed.
    coproc server { "$kit" run -- sh -c 'echo "$ZKCOORD_HOSTS" && cat >/dev/null'; }
    read -r hosts <&"${server[0]}"
    for file in "$@"; do ZKCOORD_HOSTS=$hosts check run_example "$file"; done
    input=${server[1]}
    exec {input}>&-
}

# link_soname FOLDER: adds the name by which programs load libzkcoord.so, as in an installation.
link_soname() { ln -sfn libzkcoord.so "$1/libzkcoord.so.0.2"; }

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
