#!/usr/bin/env bash
# Compares include/zkcoord.h with the header of every release that has today's SONAME, by abidiff (Debian: abigail-tools):
#
#     ffi/abi/check.sh [HEADERS [BASE]]    fails if a change would break programs that are already compiled
#
# HEADERS is the folder of the header, by default include/. BASE is the folder of a header to compare with, in place of the releases.
#
# abidiff reads types from debug information, which in the real library describes Rust's types. So this builds a library
# with the header's functions in C and empty bodies. ffi/tests/symbols.rs tests that the real library exports the same.
set -euo pipefail

headers=$(realpath "${1:-$(dirname "${BASH_SOURCE[0]}")/../../include}")
base=${2:+$(realpath "$2")}
cd "$(dirname "${BASH_SOURCE[0]}")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# functions HEADERS: defines every function that the header declares. Everything that ends with a semicolon is a declaration or a type.
functions() {
    echo '#include <zkcoord.h>'
    cc -std=c11 -E -P "$1/zkcoord.h" |
        awk 'BEGIN { RS = ";" } !/typedef/ && /zkcoord_[a-z0-9_]+ *\(/ { print $0 " { __builtin_trap(); }" }'
}

# dump HEADERS FILE: writes the ABI of the header into the file.
dump() {
    functions "$1" >"$work/functions.c"
    cc -std=c11 -g -fPIC -shared -I"$1" -o "$work/libzkcoord.so" "$work/functions.c"
    # Leave out names and locations, which may change.
    abidw --headers-dir "$1" --no-show-locs --no-parameter-names --drop-undefined-syms --out-file "$2" "$work/libzkcoord.so"
}

# compare HEADERS NAME
compare() {
    dump "$1" "$work/released.abi"
    abidiff --no-added-syms "$work/released.abi" "$work/now.abi" >"$work/changes" || {
        cat "$work/changes" >&2
        echo "abi: this change breaks programs that were compiled with $2" >&2
        exit 1
    }
}

# soname: prints the SONAME of the build script on its input.
soname() { grep -oP -e '-soname,\K[^"]+'; }

dump "$headers" "$work/now.abi"
if [ -n "$base" ]; then
    compare "$base" "$base"
    exit
fi
while read -r release; do
    released=$(git show "$release:ffi/build.rs" | soname)
    [ "$released" = "$(soname <../build.rs)" ] || continue
    git show "$release:include/zkcoord.h" >"$work/zkcoord.h"
    compare "$work" "the release $release"
done <../../tests/distribution/releases/releases.txt
