#!/usr/bin/env bash
# Fetches what building and testing need, as far as it is missing. Everything goes into .build and bindings-node/node_modules, so it
# needs no root. The Makefile runs it before everything else; it is fast when nothing is missing.
#
#     .ci/setup.sh            what `make test` needs
#     .ci/setup.sh PART...    only these: tests, demo, zookeeper, nextest, abidiff, asio, doxygen, go, haproxy, other-targets, prometheus;
#                             after tests: check, dist, publishing, newest-python, windows, macos, free-threaded, transactions
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source .ci/tools/debian.sh
source .ci/tools/conda.sh

CARGO_AT_LEAST=1.100
PYTHON_AT_LEAST=3.11
NODE_AT_LEAST=26
# The oldest supported Rust can build this version.
NEXTEST=0.9.114
NEXTEST_BINARY=0.9.132
NEWEST_PYTHON=3.15.1
FREE_THREADED_PYTHON=3.14.7
ACTIONLINT=1.7.12

venv=.build/venv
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

has_nextest() {
    local version
    version=$(PATH=$PWD/.build/bin:$PATH cargo-nextest --version 2>/dev/null | awk 'NR == 1 { print $2 }') || true
    at_least "${version:-0}" $NEXTEST
}

fetch_nextest() {
    have micromamba && conda_create nextest cargo-nextest=$NEXTEST_BINARY && ln -sf ../conda/nextest/bin/cargo-nextest .build/bin
}

# Debian lacks it, and its package on PyPI only downloads it from GitHub. Without micromamba, the linters use the one on the PATH.
fetch_actionlint() {
    have micromamba || return 0
    conda_create actionlint actionlint=$ACTIONLINT --no-deps
    ln -sf ../conda/actionlint/bin/actionlint .build/bin
}

build_nextest() {
    say "building cargo-nextest $NEXTEST into .build/bin; https://nexte.st has binaries that save these minutes"
    env -u CARGO_TARGET_DIR CARGO_PROFILE_DEV_DEBUG=false cargo install --quiet --locked --debug --root .build \
        --no-default-features --features default-no-update cargo-nextest@$NEXTEST
}

# make_venv FOLDER PYTHON: makes an environment, again whenever that Python or the folder change.
make_venv() {
    local wanted
    wanted=$("$2" --version && pwd)
    [ "$(head -n 2 "$1/stamp" 2>/dev/null)" != "$wanted" ] || return 0
    "$2" -m venv --clear "$1"
    echo "$wanted" >"$1/stamp"
}

# install_requirements VENV FILE: installs a file of .ci/tools, again whenever it changes.
install_requirements() {
    ! cmp -s ".ci/tools/$2" "$1/$2" || return 0
    say "installing the Python tools of .ci/tools/$2 into $1"
    "$1/bin/python" -m pip install --quiet --disable-pip-version-check -r ".ci/tools/$2" >&2
    # The first run of pyright fetches its npm package.
    [ ! -e "$1/bin/pyright" ] || "$1/bin/pyright" --version >/dev/null
    cp ".ci/tools/$2" "$1"
}

install_newest_python() {
    local python=python${NEWEST_PYTHON%.*}
    if ! "$python" --version &>/dev/null; then
        have micromamba || say "missing: $python. Put it on the PATH, or let micromamba fetch it"
        conda_create python "python=$NEWEST_PYTHON=*_cp315"
        python=$conda/python/bin/python
    fi
    make_venv $venv-newest "$python"
    install_requirements $venv-newest requirements.txt
    link_python_package $venv-newest
}

# install_portable_tools PYTHON PIP_ARGUMENT...: installs the test tools that every platform has, in their pinned versions.
install_portable_tools() {
    "$1" -m pip install --quiet --disable-pip-version-check -r <(grep -vE '^(maturin|gevent|eventlet)=' .ci/tools/requirements.txt) "${@:2}" >&2
}

# Go finds its library from the real path of its program, so it gets links instead of launchers.
install_go() {
    unpack go install --download-only --no-install-recommends golang-go
    ln -sfr "$debian"/go/usr/lib/go-*/bin/{go,gofmt} .build/bin
}

install_cross_rust() {
    conda_create rust rust{,-src,-std-x86_64-unknown-linux-gnu,-std-aarch64-apple-darwin}=1.100.1 --no-deps
}

install_windows() {
    local site=$conda/windows/Lib/site-packages sqlite=$node_package/node_modules/@libsql/win32-x64-msvc version
    conda_create windows python=3.13.15 nodejs=26.15.1 --platform win-64
    # Wine and MinGW find their parts by relative paths, so none may be left to the system.
    unpack windows install --download-only --reinstall --no-install-recommends wine64 libwine libz-mingw-w64 nasm \
        gcc-mingw-w64-x86-64-win32 binutils-mingw-w64-x86-64 mingw-w64-{common,x86-64-dev}
    ln -sf x86_64-w64-mingw32-gcc-win32 "$debian/windows/usr/bin/x86_64-w64-mingw32-gcc"
    ln -sf wineserver64 "$debian/windows/usr/lib/wine/wineserver"
    cp -u "$debian"/windows/usr/{x86_64-w64-mingw32/lib/zlib1.dll,lib/x86_64-linux-gnu/wine/x86_64-windows}
    # pip evaluates markers for this system, so it would leave out colorama and tzdata.
    [ "$site/pytest" -nt .ci/tools/requirements.txt ] ||
        install_portable_tools $venv/bin/python --target "$site" --upgrade --no-compile --platform win_amd64 --python-version 3.13 \
            --only-binary :all: -c .ci/tools/requirements-check.txt fastapi httpx2 colorama==0.4.6 tzdata==2025.2
    # The tutorial's database.
    [ ! -e $sqlite/package.json ] || return 0
    version=$(node --print "require('./$node_package/package.json').devDependencies.libsql")
    mkdir -p $sqlite
    tar -xzf ".build/$(npm pack --silent --pack-destination .build "@libsql/win32-x64-msvc@$version")" -C $sqlite --strip-components 1
}

# link_python_package VENV: leaves what `maturin develop` would, which selects other features and so would compile the core once more.
link_python_package() {
    local site script=$1/bin/zkcoord
    site=$(echo "$1"/lib/python3*/site-packages)
    [ bindings-python/pyproject.toml -nt "$script" ] || [ Cargo.toml -nt "$script" ] || return 0
    rm -rf "$site"/zkcoord-*.dist-info
    $venv/bin/maturin pep517 write-dist-info --quiet --manifest-path bindings-python/Cargo.toml --metadata-directory "$site" \
        &>.build/maturin.log || { cat .build/maturin.log >&2 && return 1; }
    echo "$PWD/bindings-python/python" >"$site/zkcoord.pth"
    printf '#!%s\nimport sys\nfrom zkcoord.cli import main\nsys.exit(main())\n' "$PWD/$1/bin/python" >"$script"
    chmod +x "$script"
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

install_publishing_tools() {
    local folder=.build/publishing
    ! cmp -s .ci/tools/publishing/package-lock.json $folder/stamp || return 0
    say "installing the npm packages of .ci/tools/publishing into $folder"
    mkdir -p $folder
    cp .ci/tools/publishing/*.json $folder
    (cd $folder && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error && cp package-lock.json stamp) >&2
}

# Installs the compiler alone, from the manifest of the repository's root, unless all npm packages are there.
install_typescript() {
    [ ! -e $node_package/node_modules/.stamp ] && [ ! -e node_modules/.bin/tsc ] || return 0
    say "installing the npm packages of package-lock.json"
    npm ci --ignore-scripts --no-audit --no-fund --loglevel=error >&2
}

[ "$(uname -s)" = Linux ] || {
    say "the demo and the tests need Linux. Use WSL or the container of .devcontainer, or install zkcoord as README.md says"
    exit 1
}

mkdir -p .build/bin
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
        # `make test` does without it rather than compile it.
        has_nextest || fetch_nextest || true
        make_venv $venv python3
        install_requirements $venv requirements.txt
        link_python_package $venv
        install_node_tools
        ;;
    nextest) has_nextest || fetch_nextest || build_nextest ;;
    check)
        install_requirements $venv requirements-check.txt
        fetch_actionlint
        ;;
    dist) install_requirements $venv requirements-dist.txt ;;
    publishing) install_publishing_tools ;;
    newest-python) install_newest_python ;;
    windows)
        install_cross_rust
        install_windows
        ;;
    macos)
        install_cross_rust
        install_requirements $venv requirements-dist.txt
        ;;
    free-threaded)
        conda_create free-threaded python=$FREE_THREADED_PYTHON python-freethreading
        make_venv $venv-free-threaded "$conda/free-threaded/bin/python"
        install_portable_tools $venv-free-threaded/bin/python
        link_python_package $venv-free-threaded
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
    asio) unpack asio download libasio-dev ;;
    doxygen) provide doxygen doxygen ;;
    go) have go || install_go ;;
    haproxy) provide haproxy haproxy ;;
    other-targets)
        provide qemu-aarch64-static qemu-user-static
        unpack musl download musl
        ;;
    transactions)
        install_requirements $venv requirements-transactions.txt
        # The server's package has its version in its name, and must be unpacked even if the system has it.
        unpack postgresql install --download-only --reinstall --no-install-recommends '^postgresql(-client)?-[0-9]+$'
        ;;
    prometheus) provide "prometheus promtool" prometheus ;;
    *) say "there is no part \"$part\"" && exit 2 ;;
    esac
done
