#!/usr/bin/env bash
# Runs the core under seeded faults on virtual time (tests/verification/simulation). Needs no server.
#
#     .ci/suites/simulation.sh                 the seeds that once failed, and fixed seeds; clippy and more seeds in the full tier
#     .ci/suites/simulation.sh compare         compares the costs with costs.md, and the endings of jobs with job-endings.txt
#     .ci/suites/simulation.sh costs           rewrites those two files
#     .ci/suites/simulation.sh ARGUMENT...     the optimized simulator with these arguments; --help lists them
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

# Cargo takes the flags of the simulation from the folder in which it runs.
cd tests/verification/simulation
export CARGO_TARGET_DIR=$target/simulation

if [ "${1:-}" = costs ]; then
    costs=$(cargo run --quiet --locked -- --costs)
    endings=$(cargo run --quiet --locked -- --job-endings)
    echo "$costs" >costs.md
    echo "$endings" >job-endings.txt
    exit
elif [ $# -gt 0 ] && [ "$1" != compare ]; then
    cargo build --quiet --locked --release
    exec "$CARGO_TARGET_DIR/release/zkcoord-simulation" "$@"
fi

simulate() { "$CARGO_TARGET_DIR/debug/zkcoord-simulation" "$@"; }

cargo build --quiet --locked
if [ "${1:-}" = compare ]; then
    count "the costs are those of costs.md; if a change is intended, run 'make costs'" diff -U0 costs.md <(simulate --costs)
    count "jobs end as job-endings.txt says" diff -U0 job-endings.txt <(simulate --job-endings)
    finish simulation
    exit
fi
while read -r workload seed _; do
    check simulate --workload "$workload" --from "$seed" --seeds 1
done < <(grep -v '^#' seeds.txt)
check simulate --seeds 15 --twice
check simulate --from 15 --seeds 60
if is_full; then
    check cargo clippy --quiet --locked --workspace --exclude zkcoord-seam --no-deps -- -D warnings
    check ../../../.ci/suites/simulation.sh --workload once-year --seeds 1
    check ../../../.ci/suites/simulation.sh --from "${ZKCOORD_TEST_LONG_SEED}0000" --seeds 4000
fi
finish simulation
