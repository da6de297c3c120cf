#!/usr/bin/env bash
# Fetches what building and testing need, as far as it is missing. Everything goes into .build and bindings-node/node_modules, so it
# needs no root. The Makefile runs it before everything else; it is fast when nothing is missing.
#
#     .ci/setup.sh            what `make test` needs
#     .ci/setup.sh PART...    only these: demo, zookeeper, abidiff, doxygen, haproxy, other-targets, prometheus
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source .ci/tools/debian.sh

CARGO_AT_LEAST=1.88
PYTHON_AT_LEAST=3.11
NODE_AT_LEAST=20.19
# The oldest supported Rust can build this version.
NEXTEST=0.9.114

venv=.build/venv
requirements=.ci/tools/requirements.txt
node_package=bindings-node

say() { echo "setup: $*" >&2; }
have() { command -v "$1" >/dev/null 2>&1; }

# at_least VERSION MINIMUM: succeeds if VERSION is MINIMUM or newer.
at_least() { [ "$(printf '%s\n' "$2" "$1" | sort -V | head -n 1)" = "$2" ]; }

# check_toolchains PROGRAM...: checks what only the user can install, and names all that are missing before it fails.
check_toolchains() {
    local missing=0 version program
    need() {
        say "missing: $1. $2"
        missing=1
    }
    version=$(cargo --version 2>/dev/null | cut -d ' ' -f 2) || true
    at_least "${version:-0}" $CARGO_AT_LEAST ||
        need "Rust $CARGO_AT_LEAST or newer (found: ${version:-none})" "Get it from https://rustup.rs"
    version=$(python3 -c 'import platform; print(platform.python_version())' 2>/dev/null) || true
    at_least "${version:-0}" $PYTHON_AT_LEAST ||
        need "python3 $PYTHON_AT_LEAST or newer (found: ${version:-none})" \
            "Get it with 'apt-get install python3' on Debian 12 or newer, or from https://www.python.org/downloads"
    version=$(node --version 2>/dev/null | tr -d v) || true
    at_least "${version:-0}" $NODE_AT_LEAST ||
        need "Node.js $NODE_AT_LEAST or newer (found: ${version:-none})" "Get it from https://nodejs.org/en/download"
    have npm || need "npm" "It comes with Node.js from https://nodejs.org, or with 'apt-get install npm'"
    for program in "$@"; do
        have "$program" || need "$program" "Get it with 'apt-get install ${program/javac/default-jdk-headless}'"
    done
    return $missing
}

# .ci/common.sh points ZOOKEEPER_HOME at the folder that this script fills.
has_own_zookeeper() { [[ -n ${ZOOKEEPER_CLASSPATH:-} || ${ZOOKEEPER_HOME:-$PWD/.build/zookeeper} != "$PWD/.build/zookeeper" ]]; }

install_nextest() {
    local version
    version=$(PATH=$PWD/.build/bin:$PATH cargo-nextest --version 2>/dev/null | awk 'NR == 1 { print $2 }') || true
    ! at_least "${version:-0}" $NEXTEST || return 0
    say "building cargo-nextest $NEXTEST into .build/bin; https://nexte.st has binaries that save these minutes"
    env -u CARGO_TARGET_DIR CARGO_PROFILE_DEV_DEBUG=false cargo install --quiet --locked --debug --root .build \
        --no-default-features --features default-no-update cargo-nextest@$NEXTEST
}

# Installs the Python tools into their own environment, again whenever the requirements, python3 or the folder change.
install_python_tools() {
    local stamp=$venv/stamp wanted
    wanted=$(python3 --version && pwd && cat $requirements)
    [ "$(cat $stamp 2>/dev/null)" != "$wanted" ] || return 0
    say "installing the Python tools of $requirements into $venv"
    [ "$(head -n 2 $stamp 2>/dev/null)" = "$(head -n 2 <<<"$wanted")" ] || python3 -m venv --clear $venv
    $venv/bin/python -m pip install --quiet --disable-pip-version-check -r $requirements >&2
    # The first run of pyright fetches its npm package.
    $venv/bin/pyright --version >/dev/null
    echo "$wanted" >$stamp
}

# Leaves what `maturin develop` would, which selects other features and so would compile the core once more.
link_python_package() {
    local site script=.build/venv/bin/zkcoord
    site=$(echo .build/venv/lib/python3*/site-packages)
    [ bindings-python/pyproject.toml -nt $script ] || [ Cargo.toml -nt $script ] || return 0
    rm -rf "$site"/zkcoord-*.dist-info
    $venv/bin/maturin pep517 write-dist-info --quiet --manifest-path bindings-python/Cargo.toml --metadata-directory "$site" \
        &>.build/maturin.log || { cat .build/maturin.log >&2 && return 1; }
    echo "$PWD/bindings-python/python" >"$site/zkcoord.pth"
    printf '#!%s\nimport sys\nfrom zkcoord.cli import main\nsys.exit(main())\n' "$PWD/.build/venv/bin/python" >$script
    chmod +x $script
}

# Installs the npm packages, again whenever the lock file or Node change.
install_node_tools() {
    local stamp=$node_package/node_modules/.stamp wanted
    wanted=$(node --version && cat $node_package/package-lock.json)
    [ "$(cat $stamp 2>/dev/null)" != "$wanted" ] || return 0
    say "installing the npm packages of $node_package/package-lock.json"
    (cd $node_package && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) >&2
    echo "$wanted" >$stamp
}

# Installs the compiler alone, from the manifest of the repository's root, unless all npm packages are there.
install_typescript() {
    [ ! -e $node_package/node_modules/.stamp ] && [ ! -e node_modules/.bin/tsc ] || return 0
    say "installing the npm packages of package-lock.json"
    npm ci --ignore-scripts --no-audit --no-fund --loglevel=error >&2
}

mkdir -p .build
# Suites that run side by side share apt's cache.
exec {lock}>.build/setup.lock
flock $lock

for part in "${@:-tests}"; do
    case $part in
    tests)
        check_toolchains javac gcc g++ make openssl pkg-config
        { has_own_zookeeper && [ -n "${CURATOR_CLASSPATH:-}" ]; } || unpack_jars
        provide "krb5kdc kdb5_util kadmin.local kinit" krb5-kdc krb5-admin-server krb5-user
        provide "cmake ctest" cmake cmake-data
        provide fish fish fish-common
        # fish uses the functions beside its program only if etc is there too.
        [ ! -d "$debian/fish" ] || ln -sfn ../etc "$debian/fish/usr/etc"
        install_nextest
        install_python_tools
        link_python_package
        install_node_tools
        ;;
    demo)
        check_toolchains gcc
        if have "${JAVA_HOME:+$JAVA_HOME/bin/}java" && ! has_own_zookeeper; then
            # As a job, because `set -e` does not apply on the left of `||`.
            unpack_jars &
            wait $! || say "could not unpack ZooKeeper, so the demo uses the in-memory server"
        fi
        install_typescript
        ;;
    zookeeper) unpack_jars ;;
    abidiff) provide "abidiff abidw" abigail-tools ;;
    doxygen) provide doxygen doxygen ;;
    haproxy) provide haproxy haproxy ;;
    other-targets)
        provide qemu-aarch64-static qemu-user-static
        unpack musl download musl
        ;;
    prometheus) provide "prometheus promtool" prometheus ;;
    *) say "there is no part \"$part\"" && exit 2 ;;
    esac
done
