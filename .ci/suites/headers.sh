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

# The standard headers come first, because only those of Windows are prepared for its macros.
survives_the_macros_of_windows() {
    stands_alone - "${cpp20[@]}" -Iinclude -x c++ <<END
$(grep -rhE '^#include <\w+>' include | sort -u)
#define min(a, b) ((a) < (b) ? (a) : (b))
#define max(a, b) ((a) > (b) ? (a) : (b))
#define small char
#define interface struct
#define near
#define far
#include <zkcoord.hpp>
auto options = (zkcoord::CounterOptions().max)(max(1, min(2, 3)));
END
}

gives_one_error_without_exceptions() {
    local errors
    errors=$(LC_ALL=C stands_alone include/zkcoord.hpp "${cpp17[@]}" -fno-exceptions 2>&1 | grep ' error: ')
    [[ $errors = *"remove -fno-exceptions"* && $errors != *$'\n'* ]]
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
check survives_the_macros_of_windows
check gives_one_error_without_exceptions
count "every function is called" all_functions_are_called
finish headers
