#!/usr/bin/env bash
# Adds the wheel and the addon of this machine to dist/, which must have the source distribution of `make dist`. The release workflow
# runs it on macOS, with its bash 3.2, and on Windows, with Git's bash. It needs Rust, Python, Node and maturin.
#
#     packaging/native.sh TARGET
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

fail() { echo "native: $*" >&2 && exit 1; }

name=${1:?usage: packaging/native.sh TARGET}
own=$(node --print "require('./bindings-node/platform.cjs')")
[ "$name" = "$own" ] || fail "this machine is $own, so it cannot build $name"
rust=$(node --print "require('./packaging/targets.json').find(({ name }) => name === '$name')?.rust ?? ''")
[ -n "$rust" ] || fail "packaging/targets.json has no target $name"
version=$(node --print "require('./bindings-node/package.json').version")
sources=dist/zkcoord-$version.tar.gz
[ -e "$sources" ] || fail "$sources is missing: copy it from the dist/ of 'make dist'"

# As in the names of the wheels in targets.json.
export MACOSX_DEPLOYMENT_TARGET=11.0
if [[ $rust == *-windows-* ]]; then
    # Node does not bring Microsoft's C runtime, and the runners have no NASM for AWS-LC.
    export RUSTFLAGS="${RUSTFLAGS:-} -C target-feature=+crt-static" AWS_LC_SYS_PREBUILT_NASM=1
fi

# stage FOLDER PACKAGE: adds the licence, and those of the crates in that package of cargo.
stage() {
    mkdir -p "$1"
    cp LICENSE "$1"
    python3 -X utf8 packaging/notices.py "$2" "$rust" >"$1/LICENSE-THIRD-PARTY"
}

# Relative, because the programs of Windows and Git's bash spell absolute paths differently.
work=.build/native
rm -rf $work
mkdir -p $work

tar -xzf "$sources" -C $work
stage "$work/zkcoord-$version" zkcoord-python
(cd "$work/zkcoord-$version" && maturin build --profile release --strip --target "$rust" --out ../../../dist)

node bindings-node/build.mjs --locked --profile library --target "$rust" -- -C strip=symbols
stage $work/addon zkcoord-node
cp "bindings-node/zkcoord.$name.node" $work/addon/zkcoord.node
node packaging/npm.mjs $work/addon "$name"
(cd $work/addon && npm pack --silent --pack-destination ../../../dist)
