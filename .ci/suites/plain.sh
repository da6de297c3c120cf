#!/usr/bin/env bash
# Tests the crate as a user's dependency, beside smol and the user's own zookeeper-client (tests/distribution/plain).
#
# The full tier adds projects outside the checkout, which build the sample of core/README.md from each kind of source. Those that use
# git depend on the last commit, not on the files of the checkout.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

folder=tests/distribution/plain
manifest=$folder/Cargo.toml
root=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# readme_block LINE: prints the block of core/README.md that begins with this line, for this checkout and the server of ZKCOORD_HOSTS.
readme_block() {
    awk -v first="$1" '/^```/ { inside = 0 } $0 == first { inside = 1 } inside' "$root/core/README.md" |
        sed -e "s|git = \"[^\"]*\"|git = \"file://$root\"|" -e 's|"zk1:2181,zk2:2181/app"|std::env::var("ZKCOORD_HOSTS").unwrap()|'
}

# project NAME LINE...: enters a new project whose manifest ends with these lines. With the versions of the lock file, most
# dependencies are compiled already.
project() {
    mkdir -p "$work/$1"/{src,.cargo} && cd "$work/$1"
    cp "$root/$folder/Cargo.lock" .
    readme_block 'use std::time::Duration;' >src/main.rs
    printf '%s\n' '[package]' 'name = "plain-sample"' 'edition = "2024"' '[profile.dev]' 'debug = false' "${@:2}" >Cargo.toml
}

# takes_a_lock CARGO_ARGUMENT...
takes_a_lock() {
    rm -f "$target/debug/plain-sample"
    cargo build --quiet "$@" && env --chdir "$root" "$kit" run -- timeout 60 "$target/debug/plain-sample" | grep 'fencing token'
}

# is_refused TEXT CARGO_ARGUMENT...
is_refused() {
    local output
    ! output=$(cargo build --quiet "${@:2}" 2>&1) && grep "$1.*set ZKCOORD_ZOOKEEPER_CLIENT_DIR" <<<"$output"
}

from_git() (
    project git "$(readme_block '[dependencies]')" 'smol = "2"' && cargo add --quiet zookeeper-client && takes_a_lock
)

# resolves_beside DEPENDENCY: adds the user's own zookeeper-client. Without a version, `cargo add` requires the latest release.
resolves_beside() (
    project "beside-$1" '[dependencies]' "zkcoord = { path = \"$root/core\" }" && rm Cargo.lock &&
        cargo add --quiet "$1" && cargo generate-lockfile --quiet
)

# Also without TLS, and with a folder for the sources that has not the usual name.
vendored() (
    project vendored "$(readme_block '[dependencies]' | sed 's/ }/, default-features = false }/')" &&
        cargo vendor third-party 2>/dev/null >"$work/sources.toml" && mv "$work/sources.toml" .cargo/config.toml &&
        CARGO_HOME=$work/empty-home takes_a_lock --offline
)

# A path dependency cannot find the sources that `vendored` has left in that folder.
in_an_unknown_layout() (
    local sources=$work/vendored/third-party
    project unknown '[dependencies]' "zkcoord = { path = \"$root/core\", default-features = false }" &&
        printf '%s\n' 'source.crates-io.replace-with = "vendored"' "source.vendored.directory = \"$sources\"" >.cargo/config.toml &&
        export CARGO_HOME=$work/empty-home &&
        is_refused 'is not beside this crate' --offline &&
        cp -R "$sources/zookeeper-client" "$work/changed" && echo >>"$work/changed/src/util.rs" &&
        ZKCOORD_ZOOKEEPER_CLIENT_DIR=$work/changed is_refused 'have the digest' --offline &&
        ZKCOORD_ZOOKEEPER_CLIENT_DIR=$sources/zookeeper-client takes_a_lock --offline
)

# finds_sources OWN SOURCES HOME: runs the build script as cargo would, in a project with these folders and this CARGO_HOME.
finds_sources() (
    local script sources
    script=$(find "$target"/debug/build/zkcoord-zookeeper -name build_script_build -printf '%T@ %p\n' | sort -n | sed -n '$s/^[^ ]* //p')
    sources=$(find "${CARGO_HOME:-$HOME/.cargo}"/registry/src -maxdepth 2 -name 'zookeeper-client-*' | sort | tail -n 1)
    cd "$(mktemp -d -p "$work")" && mkdir -p "$1" "$2" target/out && cp -R "$sources" "$2" &&
        env -i --chdir "$1" CARGO_HOME="$3" CARGO_MANIFEST_DIR="$PWD/$1" OUT_DIR="$PWD/target/out" "$script" &&
        [ -s target/out/modules.rs ]
)

# The patch stands in for crates.io, which does not have this version yet.
from_packages() (
    local name version lines=()
    version=$(cargo pkgid zkcoord | sed 's/.*@//')
    sed 's/^/--package=/' packaging/crates.txt | xargs cargo package --quiet --allow-dirty --no-verify || return
    while read -r name; do
        tar -xzf "$target/package/$name-$version.crate" -C "$work"
        lines+=("$name.path = \"$work/$name-$version\"")
    done <packaging/crates.txt
    project packaged '[dependencies]' "zkcoord = \"$version\"" '[patch.crates-io]' "${lines[@]}" &&
        mkdir "$work/fresh-home" && { [ ! -e "${CARGO_HOME:-$HOME/.cargo}/config.toml" ] || cp "${CARGO_HOME:-$HOME/.cargo}/config.toml" "$work/fresh-home"; } &&
        CARGO_HOME=$work/fresh-home takes_a_lock
)

check cargo fmt --manifest-path $manifest --check
build
nextest $folder
count "a vendor folder for each source, as under Nix" finds_sources all/source-git-0/zkcoord-zookeeper all/source-registry-0 /nowhere
count "a relative CARGO_HOME" finds_sources cache/git/checkouts/zkcoord/1/core/zookeeper cache/registry/src/index cache
count "beside the latest zookeeper-client" resolves_beside zookeeper-client
count "beside the oldest zookeeper-client that is accepted" resolves_beside zookeeper-client@=0.11.2

if is_full; then
    check cargo clippy --locked --manifest-path $manifest --all-targets --quiet -- -D warnings
    check from_git
    # These take the same crates from other folders. Cargo would compile them over those that later suites link.
    export CARGO_TARGET_DIR=$work/target
    target=$CARGO_TARGET_DIR
    check vendored
    check in_an_unknown_layout
    check from_packages
fi
finish plain
