#!/usr/bin/env bash
# Checks that each header of C and C++ compiles alone, and that tests/c calls every function.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

# stands_alone HEADER COMPILER...
stands_alone() {
    local header=$1
    shift
    "$@" "${warnings[@]}" -fsyntax-only "$header"
}

check_headers() {
    count "zkcoord.h in C11" stands_alone include/zkcoord.h "${c11[@]}" -x c
    count "zkcoord.h in C23" stands_alone include/zkcoord.h nice gcc -std=c2x -x c
    count "zkcoord.h in C++17" stands_alone include/zkcoord.h "${cpp17[@]}" -x c++
    local header
    for header in include/*.hpp include/zkcoord/*.hpp; do
        count "$header in C++17" stands_alone "$header" "${cpp17[@]}" -x c++
    done
    count "zkcoord.hpp in C++20" stands_alone include/zkcoord.hpp "${cpp20[@]}" -x c++
}

# Succeeds if tests/c calls every function of the library.
all_functions_are_called() {
    local name missing=0
    while read -r name; do
        grep -qw "$name" tests/c/*.c && continue
        echo "no test calls $name" >&2
        missing=1
    done <ffi/symbols.txt
    return $missing
}

check_headers
count "every function is called" all_functions_are_called
finish headers
