#!/usr/bin/env bash
# Makes the one debug build that all suites use: the libraries of all languages, the test kit and the programs of the tests. Afterwards
# the Python of .build/venv, and Node anywhere in this folder, can import zkcoord.
#
#     .ci/build.sh              builds that
#     .ci/build.sh --tests      also the tests in Rust
#     .ci/build.sh --demo       only the part of it that `make demo` needs, and no Python in .build/venv
#     .ci/build.sh --release    only the modules for Python and Node, optimized, for the benchmarks
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# place FILE DESTINATION: by a rename, so that a process that has loaded the old library keeps it.
place() {
    cmp -s "$1" "$2" || { cp "$1" "$2.new" && mv "$2.new" "$2"; }
}

# Leaves what `maturin develop` would, which selects other features and so would compile the core once more.
install_python() {
    local site script=.build/venv/bin/zkcoord
    site=$(echo .build/venv/lib/python3*/site-packages)
    [ bindings-python/pyproject.toml -nt $script ] || return 0
    maturin pep517 write-dist-info --quiet --manifest-path bindings-python/Cargo.toml --metadata-directory "$site" >/dev/null
    echo "$PWD/bindings-python/python" >"$site/zkcoord.pth"
    printf '#!%s\nimport sys\nfrom zkcoord.cli import main\nsys.exit(main())\n' "$PWD/.build/venv/bin/python" >$script
    chmod +x $script
}

install_node() {
    place "$built/libzkcoord_node.so" "bindings-node/zkcoord.$(node --print "require('./bindings-node/platform.cjs')").node"
    rm -rf bindings-node/dist
    npm --prefix bindings-node run --silent build:ts
    mkdir -p node_modules
    ln -sfn ../bindings-node node_modules/zkcoord
}

targets=(--lib --bins --examples "$@")
if [ "${1:-}" = --demo ]; then
    .ci/setup.sh demo
    # With an example, the dependencies have the features that they have in the tests, which can then use this build.
    targets=(--lib --bin zkcoord-demo --bin contender-rust --example lock)
else
    .ci/setup.sh
fi
if [ "${1:-}" = --release ]; then
    built=$target/release
    PYO3_BUILD_EXTENSION_MODULE=1 cargo build --release --package zkcoord-python --package zkcoord-node
else
    built=$target/debug
    mkdir -p "$built"
    workspace build "${targets[@]}" --message-format json-render-diagnostics >"$artifacts"
    link_soname "$built"
fi
place "$built/lib_zkcoord.so" bindings-python/python/zkcoord/_zkcoord.abi3.so
[ "${1:-}" = --demo ] || install_python
install_node
