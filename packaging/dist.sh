#!/usr/bin/env bash
# Builds what Linux can build of a release into dist/, with checksums: the source distribution for Python, the package for npm and the
# crates, and for each target of targets.json a wheel, an addon for Node and a tarball of libzkcoord. zig links them. A target with a
# runner is built on its own system instead, by native.sh.
#
#     packaging/dist.sh [TARGET]...    by default all targets for Linux
source "$(dirname "${BASH_SOURCE[0]}")/../.ci/common.sh"

.ci/setup.sh tests dist

GLIBC=2.17

dist=$PWD/dist
work=$PWD/.build/dist
version=$(node --print "require('./bindings-node/package.json').version")
sysroot=$(rustc --print sysroot)

say() { echo "dist: $*" >&2; }
fail() { say "$@" && exit 1; }
# field TARGET KEY
field() { node --print "require('./packaging/targets.json').find(({ name }) => name === '$1')?.$2 ?? ''"; }

# stage FOLDER [PACKAGE]: makes the folder of a package, with the licence and those of the crates in that package of cargo.
stage() {
    mkdir -p "$1"
    cp LICENSE "$1"
    [ $# = 1 ] || python packaging/notices.py "$2" "$rust" >"$1/LICENSE-THIRD-PARTY"
}

pack() { (cd "$1" && npm pack --silent --pack-destination "$dist" >/dev/null); }

build_sources() {
    # Cargo treats copies of a crate in different places as one, and decides by the dates of the files whether to compile it again. So
    # the files get the date of the last change, instead of maturin's default in 2006.
    SOURCE_DATE_EPOCH=$(git ls-files -z core memory-server bindings-python Cargo.* | xargs -0 stat --format %Y | sort -n | tail -n 1) \
        maturin sdist --manifest-path bindings-python/Cargo.toml --out "$dist"
    tar -xzf "$dist/zkcoord-$version.tar.gz" -C "$work"

    stage "$work/npm"
    cp bindings-node/{README.md,native.cjs,native.d.cts,platform.cjs} "$work/npm"
    npm --prefix bindings-node run --silent build:ts -- --outDir "$work/npm/dist"
    node packaging/npm.mjs "$work/npm"
    pack "$work/npm"

    # Cargo would write over the files of an earlier run without shortening them.
    rm -rf "$target/package"
    sed 's/^/--package=/' packaging/crates.txt | xargs cargo package --quiet --allow-dirty --no-verify
    cp "$target"/package/zkcoord*-"$version".crate "$dist"
}

# Lets rustup add the standard library of the target, or else lets cargo build it from rust-src.
find_standard_library() {
    [ ! -d "$sysroot/lib/rustlib/$rust" ] || return 0
    if [ -d "$sysroot/lib/rustlib/src" ] && [ ! -e "$sysroot/lib/rustlib/multirust-config.toml" ]; then
        export RUSTC_BOOTSTRAP=1 CARGO_UNSTABLE_BUILD_STD=std,panic_unwind
    else
        rustup target add "$rust" || fail "Rust's standard library for $rust is missing"
    fi
}

# The messages of panics and of AWS-LC name source files, and need no paths of this machine.
hide_paths() {
    local path
    for path in "${CARGO_HOME:-$HOME/.cargo}/registry/src" "$sysroot" "$target"; do
        [[ $path != *[[:space:]]* ]] || fail "$path: the flags of the compilers cannot name a path with a blank"
        export RUSTFLAGS="${RUSTFLAGS:-} --remap-path-prefix=$path/=" CFLAGS="${CFLAGS:-} -ffile-prefix-map=$path/="
    done
}

# The addon, libzkcoord and the in-memory server at once, so that their dependencies are compiled once.
build_libraries() {
    CARGO_PROFILE_LIBRARY_STRIP=symbols \
        cargo-zigbuild build --locked --package=zkcoord-{node,ffi,memory-server} --profile library --target "$zig"
}

# build_wheel [MATURIN_ARGUMENT]...: builds from the source distribution, which shows that it is complete.
build_wheel() {
    stage "$work/zkcoord-$version" zkcoord-python
    (cd "$work/zkcoord-$version" &&
        maturin build --profile release --strip --zig --target "$rust" --compatibility "$policy" --out "$dist" "$@")
}

build_addon() {
    stage "$work/$name" zkcoord-node
    cp "$target/$rust/library/libzkcoord_node.so" "$work/$name/zkcoord.node"
    node packaging/npm.mjs "$work/$name" "$name"
    pack "$work/$name"
}

build_tarball() {
    local folder=libzkcoord-$version-$name objcopy
    stage "$work/$folder/share/doc/zkcoord" zkcoord-ffi
    # Rust's own objcopy knows all processors.
    objcopy=$sysroot/lib/rustlib/$(rustc --print host-tuple)/bin/rust-objcopy
    BUILT=$target/$rust/library PREFIX=$work/$folder STRIP=$objcopy LD_LIBRARY_PATH=$sysroot/lib ffi/install/install.sh install
    tar -czf "$dist/$folder.tar.gz" --owner=0 --group=0 --numeric-owner --sort=name -C "$work" "$folder"
}

build_target() (
    name=$1
    rust=$(field "$name" rust)
    policy=$(field "$name" wheel)
    policy=${policy%_"${rust%%-*}"}
    zig=$rust.$GLIBC
    say "building $name"
    find_standard_library
    hide_paths
    # Rust links musl statically by default, and then makes no shared libraries.
    [[ $rust != *-musl ]] || zig=$rust RUSTFLAGS+=" -C target-feature=-crt-static"
    build_libraries
    build_wheel
    # Free-threaded Python cannot load the abi3 wheel. maturin knows its settings, so it need not be installed.
    free_threaded=$(field "$name" free_threaded)
    [ -z "$free_threaded" ] || build_wheel --interpreter "python$free_threaded"
    build_addon
    build_tarball
)

known=$(node --print "require('./packaging/targets.json').filter(({ runner }) => !runner).map(({ name }) => name).join(' ')")
read -ra targets <<<"${*:-$known}"
for name in "${targets[@]}"; do [[ " $known " == *" $name "* ]] || fail "there is no target $name for Linux; there are: $known"; done

rm -rf "$dist" "$work"
mkdir -p "$dist" "$work"
build_sources
for name in "${targets[@]}"; do build_target "$name"; done
(cd "$dist" && sha256sum -- * >"$work/SHA256SUMS" && mv "$work/SHA256SUMS" . && ls -l)
