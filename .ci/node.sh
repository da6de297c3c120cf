#!/usr/bin/env bash
# Runs the tests and the examples in Node against real servers, packs the package, and tries the tarball.
#
#     .ci/node.sh                       all of that, with the debug build
#     .ci/node.sh pack                  only packs it as for npm, optimized, and tries that with several releases of Node,
#                                       Jest, bundlers and Next.js
#     .ci/node.sh test mutex            only bindings-node/test/mutex.test.ts
#     .ci/node.sh test mutex timeout    of that file only the tests whose names match the pattern
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

package=bindings-node
node_versions=$PWD/.build/node-versions
report=$logs/node-tests.xml

say() { echo "node: $*" >&2; }
# Runs a tool of the package, in the package.
tool() { (cd $package && "node_modules/.bin/$1" "${@:2}"); }

# run_tests NODE_ARGUMENT...: the files share one server.
run_tests() {
    local status=0
    rm -f "$report"
    (cd $package && "$kit" run -- node --test --test-concurrency=2 --test-reporter=spec --test-reporter-destination=stdout \
        --test-reporter=junit --test-reporter-destination="$report" "$@") || status=$?
    read -r ok bad < <(python3 .ci/junit.py "$report")
    add "$ok" "$bad"
    [ "$status" = 0 ] || [ "$bad" != 0 ] || count "node --test: exit code $status" false
}

# Fails before anything is built if there is no such test.
check_test_name() {
    [ -e "$package/test/${1:-}.test.ts" ] || {
        say "no test '${1:-}'; there are: $(cd $package/test && echo *.test.ts | sed 's/\.test\.ts//g')"
        exit 2
    }
}

# Installs the releases of Node with which the packed package is tried, again when their lock file has changed.
install_node_versions() {
    local lock=.ci/node-versions/package-lock.json
    cmp -s $lock "$node_versions/package-lock.json" && [ -d "$node_versions/node_modules" ] && return 0
    say "installing the releases of Node of $lock"
    mkdir -p "$node_versions"
    cp .ci/node-versions/*.json "$node_versions"
    (cd "$node_versions" && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) >&2
}

# Checks that an addon needs no newer glibc than the Python wheel.
needs_old_glibc() {
    local newest
    newest=$(objdump -T "$1" | grep -o 'GLIBC_[0-9.]*' | sort -Vu | tail -n 1)
    say "$(basename "$1") needs $newest"
    [ "$(printf '%s\n' "$newest" GLIBC_2.17 | sort -V | tail -n 1)" = GLIBC_2.17 ]
}

# try_deployments TARBALL: tries the package with Jest, bundlers and Next.js.
try_deployments() {
    local project=$scratch/deployments
    mkdir "$project"
    cp .ci/node-deployments/*.json $package/test/package/*js "$project"
    (cd "$project" && npm install --prefer-offline --ignore-scripts --no-audit --no-fund --loglevel=error "$1") >&2
    check env --chdir "$project" "$kit" run -- node deployments.mjs
}

# try_package NPM_PACK_ARGUMENT...: packs the package, and tries it in an empty project outside of the repository.
try_package() {
    local tarball project=$scratch/project program node nodes=(node)
    (cd $package && npm pack --silent --pack-destination "$scratch" "$@") >&2
    tarball=$(echo "$scratch"/zkcoord-*.tgz)
    say "$(basename "$tarball"): $(du -h "$tarball" | cut -f1)"
    check tool publint run "$tarball" --strict
    check tool attw "$tarball"
    mkdir "$project"
    cp $package/test/package/*js "$project"
    echo '{ "private": true }' >"$project/package.json"
    (cd "$project" && npm install --offline --no-audit --no-fund --loglevel=error "$tarball") >&2
    if [ $# = 0 ]; then
        check needs_old_glibc "$project"/node_modules/zkcoord/*.node
        try_deployments "$tarball"
        install_node_versions
        # Other platforms than Linux on x64 have only their own Node.
        mapfile -t -O 1 nodes < <(compgen -G "$node_versions/node_modules/*/bin/node")
    fi
    for node in "${nodes[@]}"; do
        for program in import.mjs require.cjs; do check timeout 60 "$kit" run -- "$node" "$project/$program"; done
    done
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
[ "${1:-}" != test ] || check_test_name "${2:-}"
build
case ${1:-} in
pack) try_package ;;
*)
    rm -rf $package/dist-test
    tool tsc --project test
    ;;&
test) run_tests ${3:+--test-name-pattern="$3"} "dist-test/$2.test.js" ;;
'')
    run_tests "$PWD/$package"/dist-test/*.test.js
    check npm --prefix $package run --silent test:types
    check python3 .ci/guide.py --tested js
    run_examples examples/*.mjs
    try_package --ignore-scripts
    ;;
esac
finish node
