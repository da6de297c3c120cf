#!/usr/bin/env bash
# Makes the one debug build that all suites use: the libraries of all languages, the test kit and the programs of the tests. Afterwards
# the Python of .build/venv, and Node anywhere in this folder, can import zkcoord.
#
#     .ci/build.sh              builds that
#     .ci/build.sh --tests      also the tests in Rust
#     .ci/build.sh --no-node    without the steps for Node that follow Cargo, for pytest
#     .ci/build.sh --demo       only the part of it that `make demo` needs, and no Python in .build/venv
#     .ci/build.sh --release    only the libraries of all languages and the benchmark, optimized
#     .ci/build.sh --quick      only the modules for Python and Node, with the profile that pip and npm use
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# place FILE DESTINATION: by a rename, so that a process that has loaded the old library keeps it.
place() {
    cmp -s "$1" "$2" || { cp "$1" "$2.new" && mv "$2.new" "$2"; }
}

# Archives the classes that a server loads, which saves a third of the processor time of each start. Java ignores a stale archive.
archive_classes() {
    local archive=.build/zookeeper.jsa lists
    [ -z "${ZOOKEEPER_CLASSPATH:-}" ] && [ "$ZOOKEEPER_HOME/lib" -nt $archive ] || return 0
    lists=$(mktemp -d)
    JAVA_TOOL_OPTIONS=-XX:DumpLoadedClassList=$lists/%p "$kit" run --nodes 2 -- "$kit" run -- true
    # The servers were killed, so the last line of a list may be incomplete.
    sed -s '$d; s/ id: .*//' "$lists"/* >$archive.list
    java -Xshare:dump -XX:SharedClassListFile=$archive.list -XX:SharedArchiveFile=$archive \
        -cp "$(realpath "$ZOOKEEPER_HOME/lib")/*" >"$logs/archive.log" 2>&1 || echo "build: no class archive, see $logs/archive.log" >&2
    rm -r "$lists" $archive.list
}

# Links all compiled crates into one folder, for the suites that call rustc themselves. Cargo gives each crate its own.
link_crates() {
    mkdir -p "$built/deps"
    find "$built/build" -path '*/out/lib*' \( -name '*.rlib' -o -name '*.so' \) -exec ln -sf --target-directory "$built/deps" {} +
}

install_node() {
    place "$built/libzkcoord_node.so" "bindings-node/zkcoord.$(node --print "require('./bindings-node/platform.cjs')").node"
    rm -rf bindings-node/dist
    npm --prefix bindings-node run --silent build:ts
    mkdir -p node_modules
    ln -sfn ../bindings-node node_modules/zkcoord
}

targets=(--lib --bins --examples)
[ "${1:-}" = --no-node ] || targets+=("$@")
if [ "${1:-}" = --demo ]; then
    .ci/setup.sh demo
    # Select one test, so that the dependencies get the features that they have in the tests, which can then use this build. One of
    # the test kit needs no further crate.
    targets=(--lib --bin zkcoord-demo --bin contender-rust --test zookeeper)
else
    .ci/setup.sh
fi
if [[ ${1:-} = --release || ${1:-} = --quick ]]; then
    built=$target/${1#--}
    packages=(--package zkcoord-python --package zkcoord-node)
    # All at once, because each other selection would compile the core again.
    [ "$1" = --quick ] || packages+=(--package zkcoord-bench --package zkcoord-ffi)
    PYO3_BUILD_EXTENSION_MODULE=1 PYO3_NO_PYTHON=1 cargo build --profile "${1#--}" "${packages[@]}"
else
    built=$target/debug
    mkdir -p "$built"
    workspace build "${targets[@]}" --message-format json-render-diagnostics >"$artifacts"
    link_soname "$built"
    link_crates
    [ "${1:-}" = --demo ] || archive_classes
fi
place "$built/lib_zkcoord.so" bindings-python/python/zkcoord/_zkcoord.abi3.so
[ "${1:-}" = --no-node ] || install_node
