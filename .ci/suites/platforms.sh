#!/usr/bin/env bash
# Tests other platforms from Linux on x64. Needs micromamba, apt and 8 GB of disk.
#
#     .ci/suites/platforms.sh [PLATFORM]...    windows, free-threaded or macos; the default is all of them
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

# place_package SITE_PACKAGES MODULE NAME: installs the Python package with this native module.
place_package() {
    rm -rf "$1"/zkcoord*
    cp -R bindings-python/python/* .build/venv/lib/python3*/site-packages/zkcoord-*.dist-info "$1"
    rm "$1"/zkcoord/*.so
    cp "$2" "$1/zkcoord/$3"
}

# Under Wine 8, Python can write only to a pipe, and Node only to a file.
in_wine() { "$kit" run -- python3 "$root/tests/kit/python/relay.py" "$wine/wine64" "$windows/$1" "${@:2}" </dev/null; }
windows_python() { in_wine python.exe "$@" 2>&1 | cat; }
windows_node() (
    cd bindings-node
    trap 'cat "$logs/windows-node.log"' EXIT
    NODE_OPTIONS="--require \"Z:$root/tests/kit/node/wine.cjs\"" in_wine node.exe "$@" &>"$logs/windows-node.log"
)

prepare_wine() {
    local libraries=$root/.build/debian/windows/usr/lib/x86_64-linux-gnu
    # No dialogs or menu entries, and no WMI, in which Wine 8 crashes Python's module platform.
    export WINEPREFIX=$root/.build/wine WINEDEBUG=-all WINEDLLOVERRIDES='mscoree,mshtml,wbemprox,winedbg.exe,winemenubuilder.exe='
    # That folder has openssl for the tests, and the zlib1.dll that Wine lacks when it is only unpacked.
    export LD_LIBRARY_PATH=$libraries LC_ALL=C.UTF-8 WINEPATH=Z:$windows/Library/bin
    local random=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
    [ -e "$random" ] || { "$wine/wine64" wineboot --init && "$wine/wineserver" --wait; }
    "$wine/wine64" winecfg -v win10 2>&1 | cat
    # Wine 8 lacks the DLL from which Rust takes random numbers.
    .build/debian/windows/usr/bin/x86_64-w64-mingw32-gcc -shared -xc - -ladvapi32 -o "$random" <<'END'
unsigned char SystemFunction036(void *, unsigned long);
__declspec(dllexport) int ProcessPrng(void *data, unsigned long long size) { return SystemFunction036(data, size); }
END
}

test_windows() {
    local built=$target/platforms/x86_64-pc-windows-gnu/debug
    .ci/tools/cross.sh windows
    prepare_wine
    place_package "$windows/Lib/site-packages" "$built/_zkcoord.dll" _zkcoord.pyd
    # Otherwise npm would pack it.
    trap 'rm bindings-node/zkcoord.win32-x64-msvc.node' EXIT
    cp "$built/zkcoord_node.dll" bindings-node/zkcoord.win32-x64-msvc.node
    # Hundreds of processes load them.
    .build/debian/windows/usr/bin/x86_64-w64-mingw32-strip "$windows/Lib/site-packages/zkcoord/_zkcoord.pyd" bindings-node/*-msvc.node
    count_report "$logs/windows-python.xml" windows_python "${pytest[@]}" --junit-xml .build/logs/windows-python.xml
    (cd bindings-node && rm -rf dist-test && node_modules/.bin/tsc --project test)
    count_report "$logs/windows-node.xml" windows_node --test --test-concurrency=2 --test-reporter=spec --test-reporter-destination=stdout \
        --test-reporter=junit --test-reporter-destination=../.build/logs/windows-node.xml 'dist-test/*.test.js'
}

test_free-threaded() {
    local python=$root/.build/venv-free-threaded/bin/python
    # With the selection of the debug build, only PyO3 and the module are compiled again.
    PYO3_BUILD_EXTENSION_MODULE=1 PYO3_PYTHON=$python cargo build --workspace --lib --example lock
    place_package .build/venv-free-threaded/lib/python3.*t/site-packages "$target/debug/lib_zkcoord.so" _zkcoord.so
    check "$python" -c 'import sys, zkcoord; assert not sys._is_gil_enabled()'
    count_report "$logs/free-threaded.xml" "$python" "${pytest[@]}" --ignore=bindings-python/tests/test_docs.py --junit-xml "$logs/free-threaded.xml"
}

test_macos() { check .ci/tools/cross.sh macos; }

test_platform() {
    .ci/setup.sh "$1"
    "test_$1"
    echo "$1: $passed passed, $failed failed"
}

root=$PWD
windows=$root/.build/conda/windows
wine=$root/.build/debian/windows/usr/lib/wine
pytest=(-m pytest --quiet --numprocesses 2 --dist loadfile -m 'not timed' --ignore=bindings-python/tests/test_frameworks.py)

[ $# -gt 0 ] || set -- windows free-threaded macos
build
at_a_time 1 test_platform "$@"
finish platforms
