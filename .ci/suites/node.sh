#!/usr/bin/env bash
# Runs the tests and the examples in Node against real servers.
#
#     .ci/suites/node.sh                       all of that, with the debug build
#     .ci/suites/node.sh quick|slow            the part of that for `make test`, or the rest
#     .ci/suites/node.sh timed                 the tests of guards, with a bound on time that needs a quiet machine
#     .ci/suites/node.sh check                 tests the types, packs the package, and tries the tarball
#     .ci/suites/node.sh test mutex            only bindings-node/test/mutex.test.ts
#     .ci/suites/node.sh test mutex timeout    of that file only the tests whose names match the pattern
#
# The word `test` may be left out, as in `npm test -- mutex`. The file may also be given by its path.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

package=bindings-node
report=$logs/node-tests.xml
# The random searches, and all files that run code of the documents.
slow='fuzz|storm|docs|frameworks|readme|run_loops|testing|tutorial'

say() { echo "node: $*" >&2; }
# Runs a tool of the package, in the package.
tool() { (cd $package && "node_modules/.bin/$1" "${@:2}"); }

# run_tests NODE_ARGUMENT...: the files share one server.
run_tests() {
    count_report "$report" env --chdir $package "$kit" run -- node --test --test-concurrency=3 \
        --test-reporter=spec --test-reporter-destination=stdout --test-reporter=junit --test-reporter-destination="$report" "$@"
}

# Fails before anything is built if there is no such test.
check_test_name() {
    [ -e "$package/test/${1:-}.test.ts" ] || {
        say "no test '${1:-}'; there are: $(cd $package/test && echo *.test.ts | sed 's/\.test\.ts//g')"
        exit 2
    }
}

# Packs the debug build, and tries it in an empty project outside of the repository.
try_package() {
    local tarball project=$scratch/project program
    (cd $package && npm pack --silent --pack-destination "$scratch" --ignore-scripts) >&2
    tarball=$(echo "$scratch"/zkcoord-*.tgz)
    say "$(basename "$tarball"): $(du -h "$tarball" | cut -f1)"
    check tool publint run "$tarball" --strict
    check tool attw "$tarball"
    mkdir "$project"
    cp $package/test/package/*js "$project"
    echo '{ "private": true }' >"$project/package.json"
    (cd "$project" && npm install --offline --no-audit --no-fund --loglevel=error "$tarball") >&2
    for program in import.mjs require.cjs; do check timeout 60 "$kit" run -- node "$project/$program"; done
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
[[ ${1:-quick} =~ ^(quick|slow|timed|check|test)$ ]] || set -- test "$@"
if [ "${1:-}" = test ]; then
    set -- test "$(basename -- "${2:-}" .test.ts)" "${@:3}"
    check_test_name "$2"
fi
build
if [ "${1:-}" = check ]; then
    check npm --prefix $package run --silent test:types
    try_package
    finish node
    exit
fi
# The parts of this suite share their folder and their report, so they take turns.
exec {lock}>.build/node.lock
flock $lock
rm -rf $package/dist-test
tool tsc --project test
if [ "${1:-}" = test ]; then
    run_tests ${3:+--test-name-pattern="$3"} "dist-test/$2.test.js"
elif [ "${1:-}" = timed ]; then
    ZKCOORD_TEST_ALONE=1 run_tests dist-test/guard.test.js
else
    files=()
    for file in "$PWD/$package"/dist-test/*.test.js; do
        if [[ $file =~ /($slow)\.test\.js$ ]]; then part=slow; else part=quick; fi
        [ "${1:-$part}" != $part ] || files+=("$file")
    done
    run_tests "${files[@]}"
    [ "${1:-}" = quick ] || check python3 .ci/docs/guide.py --tested js
    [ "${1:-}" = slow ] || run_examples examples/*.mjs
fi
finish node
