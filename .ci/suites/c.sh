#!/usr/bin/env bash
# Compiles and runs the programs of tests/c with the debug build of libzkcoord, against a real server.
#
#     .ci/suites/c.sh            checks the headers, and runs all programs with the sanitizers; in the full tier also plain
#     .ci/suites/c.sh NAME...    runs only these programs
#     .ci/suites/c.sh valgrind   runs the plain programs under valgrind, which needs the processors for itself
#     .ci/suites/c.sh --list     prints the names of the programs
#     .ci/suites/c.sh --compile  only compiles them, which needs no library
#
# threads is compiled with ThreadSanitizer, and covers with it the calls of the other programs. The last line is
# `c: N passed, M failed`.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

libraries=$target/debug
programs=$target/c

c=("${c11[@]}" -D_GNU_SOURCE)
mapfile -t all_tests < <(grep -lE '^int main' tests/c/*.{c,cpp} | sed -E 's#.*/(.*)\..*#\1#')

# is_in WORD LIST...
is_in() {
    local word
    for word in "${@:2}"; do
        [ "$word" != "$1" ] || return 0
    done
    return 1
}

check_names() {
    local name
    for name in "$@"; do
        is_in "$name" "${all_tests[@]}" && continue
        echo "c: there is no test program '$name'; there are: ${all_tests[*]}" >&2
        exit 2
    done
}

# The text of the first example in zkcoord.h.
header_example() {
    sed -n '/@code/,/@endcode/{/@endcode/q;/@code/!p}' include/zkcoord.h | sed 's/^ \* \{0,1\}//'
}

is_cpp() { [ -e "tests/c/$1.cpp" ]; }

# programs_of NAME...: prints the programs that are made of these files, as NAME.FLAVOUR.
programs_of() {
    local name
    for name in "$@"; do
        if [ "$name" = threads ]; then
            echo threads.tsan
        else
            echo "$name.asan"
            ! is_full || echo "$name.plain"
        fi
    done
}

# compiler PROGRAM ARGUMENT...: calls the compiler for the language and the flavour of the program.
compiler() {
    local command=("${c[@]}")
    ! is_cpp "${1%.*}" || command=("${cpp20[@]}")
    case $1 in
    *.asan) command+=("-fsanitize=address,undefined" -fno-sanitize-recover=all) ;;
    *.tsan) command+=(-fsanitize=thread) ;;
    *) ! is_cpp "${1%.*}" || command=("${cpp17[@]}") ;;
    esac
    "${command[@]}" -pthread -g1 "${warnings[@]}" -Iinclude -I"$programs/include" "${@:2}"
}

is_current() { [ -e "$1" ] && [ -z "$(find include tests/c .ci/suites/c.sh -newer "$1" -print -quit)" ]; }

# compile PROGRAM: compiles its file, unless nothing has changed since the last time.
compile() {
    local object=$programs/$1.o source=("tests/c/${1%.*}.c")
    ! is_cpp "${1%.*}" || source=(-include "$programs/${1#*.}.hpp" "tests/c/${1%.*}.cpp")
    is_current "$object" || compiler "$1" -c "${source[@]}" -o "$object"
}

# precompile PROGRAM: compiles the headers of all programs in C++ that have its flavour.
precompile() {
    local header=$programs/${1#*.}.hpp
    cp tests/c/precompiled.hpp "$header"
    is_current "$header.gch" || compiler "$1" "$header" -o "$header.gch"
}

compile_all() {
    local others=()
    mkdir -p "$programs/include"
    header_example >"$programs/include/header_example.inc"
    # The second file of each program in C++, which all have such a name.
    [[ " $*" != *\ wrapper* ]] || mapfile -t others < <(programs_of wrapper_other)
    side_by_side precompile "${others[@]}"
    side_by_side compile "$@" "${others[@]}"
    [ "$failed" = 0 ]
}

# link PROGRAM: with --as-needed, because dlopen must not be linked with the library.
link() {
    local objects=("$programs/$1.o")
    ! is_cpp "${1%.*}" || objects+=("$programs/wrapper_other.${1#*.}.o")
    compiler "$1" "${objects[@]}" -o "$programs/$1" -L"$libraries" -Wl,-rpath,"$libraries" -Wl,--as-needed -lzkcoord
    # Without the sanitizer's symbols the program would run unchecked.
    [[ $1 = *.plain ]] || nm "$programs/$1" | grep "__${1#*.}_init" >/dev/null
}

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

# run_test PROGRAM [COMMAND...]: runs it, under the command if there is one, and adds the results of its last line, `N passed,
# M failed`. A program without that line, as after a crash, has failed.
run_test() {
    local name="$1${2:+ under $2}" program=$programs/$1 output status=0 line started=$SECONDS
    shift
    output=$("$@" "$program") || status=$?
    line=$(tail -n 1 <<<"$output")
    if [[ $line =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
        add "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"
        [ "$status" = 0 ] || [ "${BASH_REMATCH[2]}" != 0 ] || count "$name: exit code $status" false
    else
        count "$name: exit code $status" false
    fi
    echo "c: $name: $line" >&2
    note_times <<<"$((SECONDS - started)) $name"
}

link_and_run() {
    link "$1"
    run_test "$1"
}

run_with_valgrind() {
    local leaks
    # The memory that a forked child abandons with its parent's objects is not a leak.
    case $1 in
    fork* | wrapper) leaks=no ;;
    *) leaks=full ;;
    esac
    link "$1.plain"
    # The long forms would take hours. Valgrind runs one thread at a time, and by default a busy one can starve the one that renews leases.
    ZKCOORD_FULL='' run_test "$1.plain" valgrind --quiet --fair-sched=yes --error-exitcode=99 --leak-check=$leaks \
        --show-leak-kinds=definite --errors-for-leak-kinds=definite --suppressions=tests/c/valgrind.supp
}

# Not hostile, whose calls have deadlines that valgrind is too slow for, and of the programs in C++ only the first.
run_all_with_valgrind() {
    local names
    mapfile -t names < <(printf '%s\n' "${all_tests[@]}" | grep -vxE 'hostile|threads|wrapper_.*')
    side_by_side run_with_valgrind "${names[@]}"
}

has_server=no
[ "${1:-}" != --with-server ] || { has_server=yes && shift; }
arguments=("$@")
mode=
case ${1:-} in
--list) exec printf '%s\n' "${all_tests[@]}" ;;
--compile) mode=$1 && shift ;;
valgrind) mode=$1 && shift && export ZKCOORD_FULL=1 ;;
esac
check_names "$@"
mapfile -t chosen < <(programs_of "${@:-${all_tests[@]}}")

if [ $has_server = no ]; then
    compile_all "${chosen[@]}"
    [ "$mode" != --compile ] || exit 0
    build
    # The script calls itself within the test kit, which provides a server. TLS takes time to set up, and few programs need it.
    tls=()
    [[ ${chosen[*]} != *tls.* ]] || tls=(--tls)
    exec "$kit" run "${tls[@]}" -- bash .ci/suites/c.sh --with-server "${arguments[@]}"
fi

export ZKCOORD_TESTKIT=$kit
export ZKCOORD_OBSERVER="python3 tests/c/observer.py"
export TSAN_OPTIONS=suppressions=tests/c/tsan.supp
export LD_LIBRARY_PATH=$libraries # for dlopen: with a sanitizer it is the sanitizer that loads, and it ignores our rpath
if [ "$mode" = valgrind ]; then
    run_all_with_valgrind
else
    side_by_side link_and_run "${chosen[@]}"
    if [ $# = 0 ]; then
        check_headers
        count "every function is called" all_functions_are_called
    fi
fi
finish c
