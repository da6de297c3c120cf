#!/usr/bin/env bash
# Runs the tests and the examples in Python against real servers.
#
#     .ci/suites/python.sh                              all of that, but for the tests that are marked as timed
#     .ci/suites/python.sh timed                        only those, which need a quiet machine
#     .ci/suites/python.sh test [PYTEST_ARGUMENT]...    only pytest, in bindings-python: test tests/test_mutex.py
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

package=bindings-python
report=$logs/python-tests.xml

# run_tests PYTEST_ARGUMENT...
run_tests() {
    local status=0
    rm -f "$report"
    (cd $package && pytest --quiet --junit-xml "$report" "$@") || status=$?
    read -r ok bad < <(python3 .ci/tools/junit.py "$report")
    add "$ok" "$bad"
    [ "$status" = 0 ] || [ "$bad" != 0 ] || count "pytest: exit code $status" false
}

# Checks that the source distribution has every crate that it needs. The suite wheel builds it.
sources_are_whole() {
    local folder status=0
    folder=$(mktemp -d)
    maturin sdist --manifest-path $package/Cargo.toml --out "$folder" && tar -xzf "$folder"/*.tar.gz -C "$folder" &&
        cargo tree --quiet --manifest-path "$folder"/zkcoord-*/$package/Cargo.toml --invert async-net | grep -F "$folder" || status=$?
    rm -rf "$folder"
    return $status
}

build
if [ "${1:-}" = timed ]; then
    run_tests -m timed
    finish python
    exit
fi

# The blocks of the documents that the tests ran, for .ci/docs/guide.py.
export ZKCOORD_RAN=$logs/documents.txt
rm -f "$ZKCOORD_RAN"
if [ "${1:-}" = test ]; then
    shift
    cd $package
    exec pytest "${@#"$package"/}"
fi

# Each process has a server of its own.
run_tests --numprocesses 2 --dist loadfile -m 'not timed'
check python3 .ci/docs/guide.py --tested python
check python -m mypy.stubtest zkcoord._zkcoord
check sources_are_whole
run_examples examples/*.py
finish python
