#!/usr/bin/env bash
# Builds the programs of examples/runtimes with Debian's Asio and Go, and runs them against a real server. Also prints the table of
# tests/languages/sharing.test.mjs, which needs both.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

.ci/setup.sh asio go
build

programs=$target/runtimes
link=(-L"$target/debug" "-Wl,-rpath,$target/debug" -lzkcoord)
mkdir -p "$programs"

# prints PROGRAM PATTERN
prints() {
    local output
    output=$("$kit" run -- timeout 300 "$programs/$1") && echo "$output" && [[ $output =~ ^$2$ ]]
}

# with_asio SOURCE PROGRAM
with_asio() {
    "${cpp20[@]}" "${warnings[@]}" -fsanitize=address -Iinclude -isystem .build/debian/asio/usr/include "$1" -o "$programs/$2" \
        -pthread "${link[@]}"
}

# with_go SOURCE PROGRAM
with_go() {
    printf '%s\n' "Name: zkcoord" "Description: the debug build" "Version: 0" "Cflags: -I$PWD/include" "Libs: ${link[*]}" \
        >"$programs/zkcoord.pc"
    # Go's cache does not notice a changed header, but it does notice changed flags.
    PKG_CONFIG_PATH=$programs GOCACHE=$programs/cache CGO_CPPFLAGS=-DHEADER=$(git hash-object include/zkcoord.h) \
        nice go build -o "$programs/$2" "$1"
}

coroutines_take_turns() { with_asio examples/runtimes/asio.cpp asio && prints asio $'(writing with token [0-9]+\nwritten\n?){3}'; }

goroutines_take_turns() { with_go examples/runtimes/goroutines.go goroutines && prints goroutines "1000 writes, 0 overlaps"; }

no_lock_is_shared_by_accident() {
    with_asio tests/languages/sharing/main.cpp sharing-cpp && with_go tests/languages/sharing/main.go sharing-go &&
        SHARING_PYTHON=$PWD/.build/venv/bin/python SHARING_RUST=$target/debug/sharing-rust SHARING_CPP=$programs/sharing-cpp \
            SHARING_GO=$programs/sharing-go node --test --test-reporter=spec tests/languages/sharing.test.mjs
}

check coroutines_take_turns
check goroutines_take_turns
check no_lock_is_shared_by_accident
check diff examples/runtimes/goroutines.go <(gofmt examples/runtimes/goroutines.go)
finish runtimes
