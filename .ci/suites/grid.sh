#!/usr/bin/env bash
# Compares the cost of outages with that of the last release, in the simulator (tests/verification/simulation/src/bin/grid).
#
#     .ci/suites/grid.sh                 fails if a figure is worse, unless grid/accepted.txt lists it; all cells in the full tier
#     .ci/suites/grid.sh ARGUMENT...     the same with these arguments, such as --cells 'list * 48'
#     .ci/suites/grid.sh store COMMIT    measures the core of that commit, and rewrites grid/release.txt
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

simulation=tests/verification/simulation

if [ "${1:-}" = store ]; then
    commit=${2:?name the commit of a release}
    root=$PWD copy=$PWD/.build/grid
    # The release's core and the stand-in for its runtime, in today's simulator. With new dates, cargo compiles them.
    rm -rf "$copy" && mkdir -p "$copy"
    git archive "$commit" | tar -xm -C "$copy"
    git ls-files $simulation memory-server/src/ensemble | grep -v 'seam/\(runtime.rs\|Cargo.toml\)' | xargs cp --parents -t "$copy"
    cd "$copy/$simulation"
    CARGO_TARGET_DIR=$target/grid cargo build --quiet --bin grid
    figures=$("$target/grid/debug/grid" --print "${@:3}")
    printf '%s\n' "# The worst figures of $commit, from \`.ci/suites/grid.sh store\`. src/bin/grid/figures.rs has the format." \
        "$figures" >"$root/$simulation/grid/release.txt"
    exit
fi

# Cargo takes the flags of the simulation from the folder in which it runs.
cd $simulation
export CARGO_TARGET_DIR=$target/simulation
cargo build --quiet --locked

if [ $# = 0 ] && ! is_full; then
    set -- --cells '* plain 8 * 5s' --cells '* secured 8 calm|pause-4|crashed-server 5s' \
        --cells '* * 48 calm' --cells '* * 48 pause-4 * stall|pause-20'
fi
check "$CARGO_TARGET_DIR/debug/grid" --against grid/release.txt --accepted grid/accepted.txt "$@"
finish grid
