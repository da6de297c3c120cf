#!/usr/bin/env bash
# Builds the contestants and runs the benchmarks against real ZooKeepers. See benches/README.md.
#
#     .ci/bench.sh [WORKLOAD]...       prints a table of these workloads, and writes the numbers to .build/bench/
#     .ci/bench.sh goals               prints zkcoord's shares of the minimal client's rates, beside its goals
#     .ci/bench.sh counts              counts instructions and allocations, and publishes them
#     .ci/bench.sh batch               prints the share of a quota that a batch gets, after ten minutes
#     .ci/bench.sh first-add           prints the time of a first add beside the records of killed processes
#     .ci/bench.sh publish [PART]...   measures these parts of docs/performance.md, or all, and draws its charts
#     .ci/bench.sh profile ...         see "Profiling" in benches/README.md
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source .ci/tools/jars.sh

out=.build/bench
jars=$PWD/.build/jars
export BENCH_PYTHON=$PWD/.build/venv/bin/python BENCH_C=$PWD/$out/zkcoord_peer
mkdir -p "$out/classes"

if [ "${1:-}" = batch ]; then
    # The limiter sets the pace, so the debug build is fast enough.
    source .ci/common.sh
    build
    exec "$kit" run -- "$BENCH_PYTHON" benches/batch.py
fi
if [ "${1:-}" = first-add ]; then
    source .ci/common.sh
    build
    .ci/build.sh --release
    exec "$kit" run -- "$BENCH_PYTHON" benches/first_add.py
fi
.ci/build.sh --release
release=$(realpath "${CARGO_TARGET_DIR:-target}/release")
program=$release/zkcoord-bench
parts=()
case ${1:-} in
publish)
    shift
    [ $# -gt 0 ] || mapfile -t parts < <("$program" parts)
    parts+=("$@")
    ;;
counts) parts=(counts) ;;
goals) export BENCH_ROUNDS=${BENCH_ROUNDS:-19} ;;
esac
# The newest Curator that `make matrix` tests with, and its client of ZooKeeper.
export BENCH_CLASSPATH="$PWD/$out/classes:$cache/3.9.4/*:$jars/slf4j-api.jar:$jars/slf4j-nop.jar"
if [[ ${parts[*]} != counts && ${1:-} != profile ]]; then
    # The modules for Python and Node as pip and npm build them. They remain, and differ only in speed.
    export BENCH_PACKAGES=quick
    .ci/build.sh --$BENCH_PACKAGES
    ln -sfn "$release/libzkcoord.so" "$out/libzkcoord.so.0.2"
    gcc -std=c11 -O2 -pthread -Iinclude benches/peers/zkcoord_peer.c "$out/libzkcoord.so.0.2" -o "$BENCH_C" -Wl,-rpath,"$PWD/$out"
    fetch_jars 3.9.4
    javac -nowarn -d "$out/classes" -cp "$BENCH_CLASSPATH" benches/peers/CuratorPeer.java
fi

# versions NAME: prints the versions of the libraries and programs that take part in the run of that name.
versions() {
    basename "$jars"/zookeeper-[0-9]*.jar .jar
    if [ "$1" = counts ]; then
        rustc --version | cut -d ' ' -f 1,2
        env | sed -n 's/^CARGO_PROFILE_RELEASE_//p' | sort
        return
    fi
    basename "$cache"/3.9.4/curator-recipes-[0-9]*.jar .jar
    "$BENCH_PYTHON" -c 'import kazoo, platform; print(f"kazoo {kazoo.__version__}\nPython {platform.python_version()}")'
    java -version 2>&1 | head -n 1
    echo "Node $(node --version)"
}

BENCH_COMMIT=$(git describe --always --dirty)
BENCH_MACHINE="$(nproc) CPUs ($(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -n 1)), Linux $(uname -r | cut -d - -f 1)"
export BENCH_COMMIT BENCH_MACHINE

# run NAME COMMAND...: runs the benchmark, which writes its results to files with that name.
run() {
    BENCH_DATE=$(date -u +%Y-%m-%dT%H:%M:%SZ)
    BENCH_OUT=$PWD/$out/${BENCH_DATE//:/}-$BENCH_COMMIT-$1
    BENCH_VERSIONS=$(versions "$1" | paste -s -d , | sed 's/,/, /g')
    export BENCH_DATE BENCH_OUT BENCH_VERSIONS
    "${@:2}"
}

if [ ${#parts[@]} = 0 ]; then
    run quick "$program" "$@"
    exit
fi
for part in "${parts[@]}"; do
    case $part in
    others | paths) with=(benches/peers/stores.sh) ;;
    *) with=() ;;
    esac
    run "$part" "${with[@]}" "$program" part "$part"
    cp "$BENCH_OUT.json" "benches/results/$part.json"
done
python3 benches/charts.py
