#!/usr/bin/env bash
# Builds the programs of examples/runtimes with Debian's Asio and Go, and runs them against a real server.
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

coroutines_take_turns() {
    "${cpp20[@]}" "${warnings[@]}" -fsanitize=address -Iinclude -isystem .build/debian/asio/usr/include \
        examples/runtimes/asio.cpp -o "$programs/asio" -pthread "${link[@]}" &&
        prints asio $'(writing with token [0-9]+\nwritten\n?){3}'
}

goroutines_take_turns() {
    printf '%s\n' "Name: zkcoord" "Description: the debug build" "Version: 0" "Cflags: -I$PWD/include" "Libs: ${link[*]}" \
        >"$programs/zkcoord.pc"
    # Go's cache does not notice a changed header, but it does notice changed flags.
    PKG_CONFIG_PATH=$programs GOCACHE=$programs/cache CGO_CPPFLAGS=-DHEADER=$(git hash-object include/zkcoord.h) \
        nice go build -o "$programs/goroutines" examples/runtimes/goroutines.go &&
        prints goroutines "1000 writes, 0 overlaps"
}

check coroutines_take_turns
check goroutines_take_turns
check diff examples/runtimes/goroutines.go <(gofmt examples/runtimes/goroutines.go)
finish runtimes
