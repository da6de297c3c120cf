#!/bin/sh
# Installs the package of one language from dist/ into an empty folder, and takes a lock. The release workflow runs it in containers of
# each target for Linux, some of which have no bash, and on macOS and Windows.
#
#     tests/distribution/packages/try.sh python|node|c TARGET
set -eu
here=$(cd "$(dirname "$0")" && pwd)
dist=$here/../../../dist
folder=$(mktemp -d)
# Windows cannot remove the current folder.
trap 'cd / && rm -rf "$folder"' EXIT
cd "$folder"

case $1 in
python)
    python3 -m pip install --quiet --disable-pip-version-check --no-index --only-binary zkcoord --find-links "$dist" --target . zkcoord
    PYTHONPATH=. python3 "$here/lock.py"
    ;;
node)
    cp "$here/lock.mjs" .
    npm install --prefix . --offline --no-audit --no-fund --loglevel=error "$dist"/zkcoord-[0-9]*.tgz "$dist/zkcoord-$2"-*.tgz
    node lock.mjs
    ;;
c)
    tar -xzf "$dist"/libzkcoord-*-"$2".tar.gz --strip-components 1
    cc "$here/lock.c" -Iinclude -Llib -lzkcoord -o shared
    LD_LIBRARY_PATH=lib ./shared
    cc "$here/lock.c" -Iinclude lib/libzkcoord.a -lpthread -lm -ldl -o static
    ./static
    echo pause | bin/zkcoord-memory-server --port 0 --control | grep -qx ok
    ;;
*) echo "usage: try.sh python|node|c TARGET" >&2 && exit 2 ;;
esac
