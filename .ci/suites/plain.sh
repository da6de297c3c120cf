#!/usr/bin/env bash
# Tests the crate as a plain dependency: without the patch of its transport, and beside smol (tests/distribution/plain).
#
# The full tier adds the long tests of exactly-once, projects outside the checkout that follow core/README.md, and the packages for
# crates.io. The projects depend on the last commit, not on the files of the checkout.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

folder=tests/distribution/plain
manifest=$folder/Cargo.toml
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

# readme_block LINE: prints the block of core/README.md that begins with this line, for this checkout and the server of ZKCOORD_HOSTS.
readme_block() {
    awk -v first="$1" '/^```/ { inside = 0 } $0 == first { inside = 1 } inside' core/README.md |
        sed -e "s|git = \"[^\"]*\"|git = \"file://$PWD\"|" -e 's|"zk1:2181,zk2:2181/app"|std::env::var("ZKCOORD_HOSTS").unwrap()|'
}

# project LOCK_FILE MANIFEST_END: builds the sample of the README in a project of its own. With the versions of the lock file, most
# dependencies are compiled already.
project() {
    rm -f "$target/debug/plain-sample"
    mkdir -p "$work/project/src"
    cp "$1" "$work/project/Cargo.lock"
    readme_block 'use std::time::Duration;' >"$work/project/src/main.rs"
    printf '%s\n' '[package]' 'name = "plain-sample"' 'edition = "2024"' '[profile.dev]' 'debug = false' \
        "$(readme_block '[dependencies]')" "$2" >"$work/project/Cargo.toml"
    cargo build --quiet --manifest-path "$work/project/Cargo.toml"
}

sample_runs() { "$kit" run -- timeout 60 "$target/debug/plain-sample" | grep 'fencing token'; }

# It is refused before any connection is made.
tls_is_refused() {
    local output
    ! output=$("$kit" run -- sh -c 'ZKCOORD_HOSTS=tcp+tls://$ZKCOORD_HOSTS timeout 60 "$0"' "$target/debug/plain-sample" 2>&1) &&
        grep 'add futures-rustls' <<<"$output"
}

has_whole_patch() {
    ! cargo tree --manifest-path "$work/project/Cargo.toml" --prefix none | grep -E '^(async-io|async-net|futures-rustls) ' | grep -v file://
}

check cargo fmt --manifest-path $manifest --check
build
nextest $folder -- --skip faults::

if is_full; then
    nextest $folder --run-ignored only -- --skip faults::
    for _ in 1 2 3; do nextest $folder -- faults:: --skip timed_; done
    check cargo clippy --locked --manifest-path $manifest --all-targets --quiet -- -D warnings

    patch=$(readme_block '[patch.crates-io]')
    count "a project with smol builds" project tests/distribution/plain/Cargo.lock 'smol = "2"'
    check sample_runs
    count "a project with a part of the patch builds" project tests/distribution/plain/Cargo.lock "$(grep -v -e async-io -e futures-rustls <<<"$patch")"
    check sample_runs
    check tls_is_refused
    count "a project with the patch builds" project Cargo.lock "$patch"
    check has_whole_patch
    check sample_runs

    check cargo package --quiet --allow-dirty --package=zkcoord{-at-exit,-any-host-name,-sasl,-ensemble,-memory-server,}
fi
finish plain
