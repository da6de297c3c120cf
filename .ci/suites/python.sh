#!/usr/bin/env bash
# Runs the tests and the examples in Python against real servers.
#
#     .ci/suites/python.sh                              the tests of behaviour that are not marked as timed, and the examples
#     .ci/suites/python.sh quick|slow                   the part of that for `make test`, or the rest
#     .ci/suites/python.sh newest                       on the newest Python, those that depend on the interpreter; all in the full tier
#     .ci/suites/python.sh timed                        the timed tests, which need a quiet machine
#     .ci/suites/python.sh check                        the code of the documents, the stub and the source distribution
#     .ci/suites/python.sh test [PYTEST_ARGUMENT]...    only pytest, in bindings-python: test tests/test_mutex.py
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

package=bindings-python
report=$logs/python${1:+-$1}.xml
documents=("$package"/tests/test_{readme,docs,frameworks,migration,mixed_fencing}.py)
# These depend on the interpreter: on its frames, signals, exit, fork, threads, asyncio, pickles and argument parser.
interpreter=(
    "$package"/tests/test_{advice,bare_guards,decorator,dropped_guards,exit,fork,once_exit,reentry,signals,subinterpreter,threads}.py
    "$package"/tests/{test_unfinished_work.py,aio,cli/test_generated_help.py,cli/test_interruption.py,cli/test_usage.py}
)

run_tests() { count_report "$report" pytest --quiet --junit-xml "$report" "$@"; }

# run_behaviour [MARKERS [FILE]...]: each process has a server of its own.
run_behaviour() { run_tests --numprocesses 3 --dist loadfile -m "not timed${1:+ and $1}" "${documents[@]/#/--ignore=}" "${@:2}"; }

# Notes which blocks of the documents the tests run, for .ci/docs/guide.py.
note_blocks() {
    export ZKCOORD_TEST_RAN=$logs/documents.txt
    rm -f "$ZKCOORD_TEST_RAN"
}

# Checks that the source distribution has every crate that it needs. The suite wheel builds it.
sources_are_whole() {
    local folder status=0
    folder=$(mktemp -d)
    maturin sdist --manifest-path $package/Cargo.toml --out "$folder" && tar -xzf "$folder"/*.tar.gz -C "$folder" &&
        cargo tree --quiet --manifest-path "$folder"/zkcoord-*/$package/Cargo.toml --invert zkcoord-platform | grep -F "$folder" || status=$?
    rm -rf "$folder"
    return $status
}

build
case ${1:-} in
timed) run_tests -m timed ;;
test)
    note_blocks
    shift
    cd $package
    exec pytest "${@#"$package"/}"
    ;;
check)
    .ci/setup.sh check
    note_blocks
    run_tests "${documents[@]}"
    check python3 .ci/docs/guide.py --tested python
    check python -m mypy.stubtest zkcoord._zkcoord
    check sources_are_whole
    ;;
newest)
    .ci/setup.sh newest-python
    ! is_full || interpreter=()
    PATH=$PWD/.build/venv-newest/bin:$PATH run_behaviour '' "${interpreter[@]}"
    ;;
slow) run_behaviour slow ;;
*)
    run_behaviour "${1:+not slow}"
    run_examples examples/*.py
    ;;
esac
finish python
