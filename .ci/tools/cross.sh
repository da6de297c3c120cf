#!/usr/bin/env bash
# Builds the library, the in-memory server and the modules for Python and Node for another system, into target/platforms.
#
#     .ci/tools/cross.sh windows|macos    after .ci/setup.sh with the same argument
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

PATH=$PWD/.build/conda/rust/bin:$PWD/.build/debian/windows/usr/bin:$PATH
export CARGO_TARGET_DIR=$target/platforms CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
export PYO3_BUILD_EXTENSION_MODULE=1 PYO3_NO_PYTHON=1
# conda-forge has no standard library for MinGW, so it is built from source. Both systems share the macros that are built with this.
export RUSTC_BOOTSTRAP=1
packages=(--locked --package=zkcoord-{ffi,memory-server,python,node})

if [ "$1" = windows ]; then
    # napi-build wants a libnode.dll for MinGW. With dyn-symbols, as with MSVC, nothing is taken from it.
    export LIBNODE_PATH=$CARGO_TARGET_DIR/libnode
    mkdir -p "$LIBNODE_PATH"
    x86_64-w64-mingw32-gcc -shared -xc - -o "$LIBNODE_PATH/libnode.dll" <<<'int unused;'
    cargo build "${packages[@]}" --target x86_64-pc-windows-gnu -Zbuild-std=std,panic_unwind --features napi/dyn-symbols
else
    MACOSX_DEPLOYMENT_TARGET=11.0 cargo-zigbuild build "${packages[@]}" --target aarch64-apple-darwin
fi
