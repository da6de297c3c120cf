#!/usr/bin/env bash
# Tests libzkcoord as C and C++ teams get it: installs it into a temporary folder, checks the library and its ABI, links it in
# every way that the docs name, runs the examples against a real server, moves the installation, and removes it. Also runs
# the code that the docs show. The gate installs the debug build, and leaves out the move, the removal and CMake's static targets.
# The full tier builds the library as users do, with and without TLS.
#
#     .ci/suites/libzkcoord.sh         does all of that
#     .ci/suites/libzkcoord.sh docs    only runs the code of the docs
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
.ci/setup.sh abidiff

work=$target/installed
prefix=$work/zkcoord
plain=$work/plain
moved=$work/elsewhere/zkcoord
library=$prefix/lib/libzkcoord.so.0.2

c=("${c11[@]}" "${warnings[@]}")
examples=(lock counter rate_limit absent_keys)
declare -A last_line=(
    [lock]='^released$'
    [counter]='^hit number [1-9][0-9]*$'
    [rate_limit]='^another one (too|later)$'
    [absent_keys]='^user-2 is nobody$'
)

# Optimizing takes the compiler three times as long, and makes it warn of more.
build_type=None standards=(17)
! is_full || build_type=Release standards=(17 20)

no() { ! "$@"; }
quietly() { "$@" >"$work/log" 2>&1 || { cat "$work/log" >&2 && return 1; }; }

# The library ----------------------------------------------------------------------------------------------------------

dynamic() { grep -qE "$1" < <(readelf --dynamic --wide "$library"); }
exports() { nm --dynamic --defined-only --format=posix "$library" | cut -d ' ' -f 1 | diff - ffi/symbols.txt; }
is_stripped() { ! grep -qE '\.(symtab|debug_info)' < <(readelf --sections --wide "$library"); }
links_to() { [ "$(readlink "$prefix/lib/$1")" = "$2" ]; }

check_library() {
    count "SONAME" dynamic 'SONAME.*\[libzkcoord\.so\.0\.2\]'
    count "it is never unloaded" dynamic 'FLAGS_1.*NODELETE'
    count "libzkcoord.so" links_to libzkcoord.so libzkcoord.so.0.2
    count "libzkcoord.so.0.2" links_to libzkcoord.so.0.2 "libzkcoord.so.$(version)"
    count "it exports its functions and nothing else" exports
    count "it is stripped" is_stripped
    echo "libzkcoord: it has $(stat --dereference --format=%s "$library") bytes" >&2
}

# The ABI --------------------------------------------------------------------------------------------------------------

# abi_with SED_COMMAND: compares today's header with a copy that the command has changed
abi_with() {
    mkdir -p "$work/changed"
    sed "$1" include/zkcoord.h >"$work/changed/zkcoord.h"
    ! cmp -s include/zkcoord.h "$work/changed/zkcoord.h" && ffi/abi/check.sh "$work/changed" include 2>"$work/log"
}

check_abi() {
    count "the ABI is that of the releases with this SONAME" ffi/abi/check.sh
    count "a removed function breaks the ABI" no abi_with '/^ZKCOORD_API .*zkcoord_guard_token(/d'
    count "another type breaks the ABI" no abi_with '/zkcoord_guard_token(/s/^ZKCOORD_API uint64_t/ZKCOORD_API int32_t/'
    count "another number breaks the ABI" no abi_with 's/ZKCOORD_STATUS_CLOSED = 14/ZKCOORD_STATUS_CLOSED = 41/'
    count "a new function does not" abi_with 's/^ZKCOORD_API uint64_t zkcoord_guard_token(/ZKCOORD_API void zkcoord_new(void);\n&/'
}

# Programs -------------------------------------------------------------------------------------------------------------

version() { sed -n 's/^#define ZKCOORD_VERSION "\(.*\)"$/\1/p' include/zkcoord.h; }
config() { PKG_CONFIG_PATH=$root/lib/pkgconfig pkg-config "$@" zkcoord; }
needs_library() { grep -q 'NEEDED.*\[libzkcoord\.so\.0\.2\]' < <(readelf --dynamic --wide "$1"); }

# with_pkg_config PROGRAM EXAMPLE [--static]: compiles it, with the flags in the order of a usual makefile
with_pkg_config() {
    # shellcheck disable=SC2046 # flags are words
    "${c[@]}" $(config --cflags) "examples/$2.c" -o "$root.$1" $(config --libs "${@:3}")
}

# with_cmake TARGET...: builds these targets of tests/c/install
with_cmake() {
    quietly cmake -S tests/c/install -B "$root.build" -DCMAKE_PREFIX_PATH="$root" -DCMAKE_BUILD_TYPE="$build_type" &&
        quietly nice cmake --build "$root.build" --parallel 2 --target "$@"
}

# is_suitable ARGUMENT...: succeeds if find_package accepts the installed version with these arguments
is_suitable() {
    rm -rf "$work/version"
    cmake -S tests/c/install/version -B "$work/version" -DCMAKE_PREFIX_PATH="$prefix" \
        -DREQUEST="$(IFS=';' && echo "$*")" >"$work/log" 2>&1
}

# runs EXAMPLE PROGRAM [VARIABLE=VALUE]: succeeds if the program does, and its last line is that of the example
runs() {
    local output
    output=$(env "${@:3}" timeout 60 "$2") && [[ $(tail -n 1 <<<"$output") =~ ${last_line[$1]} ]]
}

check_pkg_config() {
    local example
    for example in "${examples[@]}"; do
        count "$example, pkg-config" with_pkg_config "$example" "$example"
        count "$example needs the shared library" needs_library "$root.$example"
        count "$example runs" runs "$example" "$root.$example" LD_LIBRARY_PATH="$root/lib"
    done
    count "lock, pkg-config --static" with_pkg_config lock-static lock --static
    count "lock does not need the shared library" no needs_library "$root.lock-static"
    count "lock runs" runs lock "$root.lock-static"
}

check_memory_server() {
    local server hosts input
    coproc server { "$root/bin/zkcoord-memory-server" --port 0 --control; }
    read -r hosts <&"${server[0]}"
    count "lock runs against the installed server" runs lock "$root.lock-static" ZKCOORD_HOSTS="$hosts"
    input=${server[1]}
    exec {input}>&-
}

check_cmake() {
    local example standard
    for example in "${examples[@]}"; do
        for standard in "${standards[@]}"; do
            count "$example in C++$standard, find_package" with_cmake "$example-cpp$standard"
            count "$example needs the shared library" needs_library "$root.build/$example-cpp$standard"
            count "$example in C++$standard runs" runs "$example" "$root.build/$example-cpp$standard"
        done
    done
    is_full || return 0
    for example in lock-c-static lock-cpp-static; do
        count "$example, find_package" with_cmake "$example"
        count "$example does not need the shared library" no needs_library "$root.build/$example"
        count "$example runs" runs lock "$root.build/$example"
    done
}

check_versions() {
    count "pkg-config's version" [ "$(config --modversion)" = "$(version)" ]
    count "any version" is_suitable
    count "this version" is_suitable "$(version)" EXACT
    count "an older version" is_suitable 0.0.1
    count "a range with this version" is_suitable 0.0.1...99
    count "a newer version" no is_suitable 0.999
    count "an incompatible version" no is_suitable 1.0
    count "a range without this version" no is_suitable 0.0.1...0.0.2
}

check_dlopen() {
    local line
    "${c[@]}" -D_GNU_SOURCE -I"$prefix/include" tests/c/dlopen.c -o "$work/dlopen"
    line=$(LD_LIBRARY_PATH=$prefix/lib timeout 120 "$work/dlopen" | tail -n 1)
    count "dlopen" [ "$line" = "5 passed, 0 failed" ]
}

# The shared library has its last function called by the loader, and the archive by the program that it is linked into.
check_exit() {
    local line
    # shellcheck disable=SC2046 # flags are words
    "${c[@]}" -D_GNU_SOURCE $(config --cflags) tests/c/exit.c -o "$work/exit" $(config --libs --static)
    count "the exit test does not need the shared library" no needs_library "$work/exit"
    line=$(ZKCOORD_FULL='' timeout 120 "$work/exit" | tail -n 1)
    count "no lock outlives a program that is linked statically" [ "$line" = "1 passed, 0 failed" ]
}

check_move() {
    mkdir -p "$(dirname "$moved")"
    mv "$prefix" "$moved"
    root=$moved
    count "pkg-config after a move" with_pkg_config lock lock
    count "it runs" runs lock "$moved.lock" LD_LIBRARY_PATH="$moved/lib"
    count "pkg-config --static after a move" with_pkg_config lock-static lock --static
    count "it runs" runs lock "$moved.lock-static"
    count "find_package after a move" with_cmake lock-cpp17 lock-cpp-static
    count "it runs" runs lock "$moved.build/lock-cpp17"
    count "it runs, static" runs lock "$moved.build/lock-cpp-static"
}

# Installs as distributions do, with a folder for libraries of each kind of machine.
check_package() {
    local stage=$work/stage libdir settings
    libdir=lib/$(gcc -print-multiarch)
    settings=(DESTDIR="$stage" PREFIX=/opt/zkcoord LIBDIR="/opt/zkcoord/$libdir")
    quietly make install "${settings[@]}"
    root=$stage/opt/zkcoord
    count "pkg-config of a package" leads_to "$root/$libdir/pkgconfig" "$root/$libdir"
    count "find_package of a package" with_cmake lock-cpp17
    count "it runs" runs lock "$root.build/lock-cpp17"
    rm -rf "$root.build"
    quietly make uninstall "${settings[@]}"
    count "nothing is left" [ -z "$(find "$stage" -not -type d)" ]
}

# leads_to PKGCONFIG_FOLDER LIBDIR: succeeds if the metadata in the folder names this libdir
leads_to() {
    local libdir
    libdir=$(PKG_CONFIG_PATH=$1 pkg-config --variable=libdir zkcoord)
    [ "$(realpath "$libdir")" = "$(realpath "$2")" ]
}

check_without_tls() {
    root=$plain
    count "without TLS, pkg-config --static" with_pkg_config lock-static lock --static
    count "it runs" runs lock "$root.lock-static"
}

if [ "${1:-}" = docs ]; then
    build
    check "$kit" run -- python3 tests/docs/run.py c cpp
    finish libzkcoord
# The script calls itself within the test kit, which provides a server.
elif [ "${1:-}" = --with-server ]; then
    root=$prefix
    check_library
    check_abi
    check_pkg_config
    check_memory_server
    check_cmake
    check python3 tests/docs/run.py c cpp
    check_versions
    check_dlopen
    check_exit
    if is_full; then
        check_move
        check_package
        check_without_tls
    fi
    finish libzkcoord
else
    build
    rm -rf "$work"
    mkdir -p "$work"
    if is_full; then
        # Unoptimized, because this copy only has to link and run.
        CARGO_PROFILE_LIBRARY_OPT_LEVEL=0 CARGO_PROFILE_LIBRARY_LTO=off CARGO_PROFILE_LIBRARY_CODEGEN_UNITS=16 \
            quietly make install TLS=no PREFIX="$plain" CARGO_TARGET_DIR="$target/without-tls"
    else
        export BUILT=$target/debug
    fi
    quietly make install PREFIX="$prefix"
    exec "$kit" run -- bash .ci/suites/libzkcoord.sh --with-server
fi
