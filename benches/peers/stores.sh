#!/usr/bin/env bash
# Starts Redis and etcd with their defaults, as far as they are installed, and runs a command that measures them. Debian has them in
# the packages redis-server and etcd-server. The client libraries are installed into .build/bench.
#
#     benches/peers/stores.sh COMMAND...
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

out=$PWD/.build/bench
free_port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }
BENCH_REDIS=$(free_port) BENCH_ETCD=$(free_port)
export PYTHONPATH=$out/python BENCH_NODE_MODULES=$out/node_modules
cp benches/peers/package.json "$out"
npm install --prefix "$out" --no-audit --no-fund --loglevel=error
[ -d "$PYTHONPATH/limits" ] ||
    .build/venv/bin/python -m pip install --quiet --disable-pip-version-check --target "$PYTHONPATH" redis==8.2.1 limits==5.8.0

folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$folder"' EXIT
# start VARIABLE COMMAND...: exports the variable, and returns when the server listens on the port in it.
start() {
    if ! command -v "$2" >/dev/null; then
        echo "bench: $2 is not installed, so its contestants do not take part" >&2
        return
    fi
    export "${1?}"
    (cd "$folder" && exec "${@:2}") >"$folder/$2.log" 2>&1 &
    for _ in {1..100}; do
        ! (: <"/dev/tcp/127.0.0.1/${!1}") 2>/dev/null || return 0
        sleep 0.1
    done
    cat "$folder/$2.log"
    return 1
}
start BENCH_REDIS redis-server --bind 127.0.0.1 --port "$BENCH_REDIS"
url=http://127.0.0.1:$BENCH_ETCD
start BENCH_ETCD etcd --listen-client-urls "$url" --advertise-client-urls "$url" --listen-peer-urls http://127.0.0.1:0
"$@"
