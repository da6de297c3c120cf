#!/usr/bin/env bash
# Uploads to npm and crates.io. An upload skips what is there already, so it can be repeated after a failure.
#
#     packaging/publish.sh addons|npm|crates                   the release, for its workflow; npm's packages come from dist/
#     packaging/publish.sh reserve-npm|reserve-crates          an empty version 0.0.0 of each name that is new, by hand
#     packaging/publish.sh trust-npm OWNER/NAME [PACKAGE]...   lets that repository's workflow publish these, or all, of npm's packages
#
# npm scans an upload before it serves it, which takes from minutes to over an hour. The command `npm` waits until the addons are served,
# uploads the package, and waits for that too. It gives up after NPM_WAIT_MINUTES in all, 240 by default.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

fail() { echo "publish: $*" >&2 && exit 1; }

version=$(node --print "require('./bindings-node/package.json').version")
addons=$(node --print "require('./packaging/targets.json').map(({ name }) => '@zkcoord/' + name).join(' ')")
# Each comes after those that it depends on.
crates=$(cat packaging/crates.txt)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Both run outside the checkout, where the names would mean its own packages.
on_npm() { [ -n "$(cd "$scratch" && npm view "$1" version 2>/dev/null)" ] && echo "publish: npm has $1"; }
on_crates_io() { (cd "$scratch" && cargo info "$1" &>/dev/null) && echo "publish: crates.io has $1 already"; }

# upload_to_npm [FILE]: during a scan, only the refusal of a second upload shows that npm has the first. The standard output stays on
# the terminal, because npm asks for a second factor only there.
upload_to_npm() {
    { npm publish --access public "$@" 2>&1 >&3 | tee "$scratch/errors" >&2; } 3>&1 && return
    grep -q 'Cannot publish over previously staged version' "$scratch/errors" && echo "publish: npm is still scanning an earlier upload"
}

publish_npm() {
    local file=${1#@}
    on_npm "$1@$version" || upload_to_npm "./dist/${file/\//-}-$version.tgz"
}

wait_for_npm() {
    until on_npm "$1@$version"; do
        ((SECONDS < 60 * ${NPM_WAIT_MINUTES:-240})) ||
            fail "npm does not serve $1@$version yet. Repeat this command later; if the scan never ends, release a new version"
        echo "publish: waiting for npm to serve $1@$version"
        sleep 20
    done
}

# placeholder NAME: makes the folder of an empty package, and changes to it.
placeholder() {
    mkdir -p "$scratch/$1/src"
    cp LICENSE "$scratch/$1"
    cd "$scratch/$1"
}
description="A placeholder until the first release of zkcoord"

reserve_npm() (
    placeholder "$1"
    printf '{ "name": "%s", "version": "0.0.0", "description": "%s", "license": "Apache-2.0" }\n' "$1" "$description" >package.json
    upload_to_npm
)

reserve_crate() (
    placeholder "$1"
    printf '[package]\nname = "%s"\nversion = "0.0.0"\nedition = "2024"\ndescription = "%s"\nlicense = "Apache-2.0"\n' \
        "$1" "$description" >Cargo.toml
    echo "//! $description." >src/lib.rs
    cargo publish
)

case ${1:-} in
addons) for name in $addons; do publish_npm "$name"; done ;;
npm)
    # An installation silently skips an optional dependency that is missing.
    for name in $addons; do wait_for_npm "$name"; done
    publish_npm zkcoord
    wait_for_npm zkcoord
    ;;
# The workflow has built them from their packages before. Here, the build scripts of the dependencies would see the token.
crates) for name in $crates; do on_crates_io "$name@$version" || cargo publish --locked --no-verify --package "$name"; done ;;
reserve-npm) for name in $addons zkcoord; do on_npm "$name" || reserve_npm "$name"; done ;;
reserve-crates) for name in $crates; do on_crates_io "$name" || reserve_crate "$name"; done ;;
trust-npm)
    [[ ${2:-} =~ ^[^/:]+/[^/]+$ ]] || fail "trust-npm needs the repository, as OWNER/NAME"
    names=${*:3}
    for name in ${names:-$addons zkcoord}; do
        npm trust github "$name" --repository "$2" --file release.yml --environment release --allow-publish --yes ||
            fail "$name got no publisher. To continue, name the remaining packages after $2"
        # As npm's manual advises, for its rate limit.
        sleep 2
    done
    ;;
*) fail "there is no command \"${1:-}\"; there are: addons npm crates reserve-npm reserve-crates trust-npm" ;;
esac
