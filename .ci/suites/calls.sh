#!/usr/bin/env bash
# Compares the functions that an operation calls in each language with those of the last release (benches/calls/README.md).
#
#     .ci/suites/calls.sh          fails if a count has grown by more than a tenth
#     .ci/suites/calls.sh store    rewrites release.txt with the counts of this tree
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

folder=benches/calls
build
program=$target/debug/count-calls
"${c11[@]}" "${warnings[@]}" -Iinclude $folder/count.c -o "$program" -L"$target/debug" "-Wl,-rpath,$target/debug" -lzkcoord
counts=$("$kit" run -- sh -c "'$program' && python $folder/count.py && node $folder/count.mjs")
if [ "${1:-}" = store ]; then
    echo "$counts" >$folder/release.txt
    exit
fi

while read -r language operation released; do
    calls=$(sed -n "s/^$language $operation //p" <<<"$counts")
    count "$language, $operation: $calls calls, and $released in the release" test $((calls > 0 && calls * 10 <= released * 11)) = 1
done <$folder/release.txt
finish calls
