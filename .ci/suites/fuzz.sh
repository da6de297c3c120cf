#!/usr/bin/env bash
# Runs the fuzz targets of tests/verification/fuzz, one after another. Their corpora, and inputs that fail, stay in .build/fuzz.
#
#     .ci/suites/fuzz.sh [MINUTES [TARGET]...]    each target for that time; by default all of them, for 10 seconds
#
# The core forbids unsafe code, so there is no sanitizer, and stable Rust will do. The full tier adds clippy.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

CARGO_FUZZ=0.13.2
PATH=$PWD/.build/tools/bin:$PATH
work=$PWD/.build/fuzz

# 0 would be no limit for libFuzzer.
[[ ${1:-1} =~ ^[1-9][0-9]*$ ]] || {
    echo "fuzz: MINUTES must be a whole number from 1 on, not \"$1\"" >&2
    exit 2
}
seconds=10
[ -z "${1:-}" ] || seconds=$(($1 * 60))

# fuzz TARGET: prints the number of runs, or the finding.
fuzz() {
    local log=$logs/fuzz-$1.log program=$target/$host/release/$1
    mkdir -p "$work/$1"
    if ZKCOORD_CORPUS=$work/$1 "$program" "$work/$1" -artifact_prefix="$work/$1-" -max_total_time="$seconds" -max_len=4096 \
        -seed="${ZKCOORD_TEST_LONG_SEED:-0}" -len_control=20 -timeout=20 -rss_limit_mb=512 >"$log" 2>&1; then
        echo "$1: $(grep '^Done ' "$log")"
    else
        tail -n 30 "$log"
        echo "repeat it with: $program FILE"
        return 1
    fi
}

[ "$(cargo-fuzz --version 2>/dev/null)" = "cargo-fuzz $CARGO_FUZZ" ] ||
    cargo install --quiet --locked --debug --force --root .build/tools cargo-fuzz@$CARGO_FUZZ
host=$(rustc --print host-tuple)
# cargo-fuzz has no option --locked.
cargo metadata --locked --format-version 1 --manifest-path tests/verification/fuzz/Cargo.toml >/dev/null
cargo-fuzz build --fuzz-dir tests/verification/fuzz --sanitizer none --debug-assertions --codegen-units 16 --target "$host"

! is_full || RUSTFLAGS='--cfg fuzzing' check cargo clippy --quiet --locked --manifest-path tests/verification/fuzz/Cargo.toml -- -D warnings

targets=("${@:2}")
[ ${#targets[@]} -gt 0 ] || mapfile -t targets < <(cargo-fuzz list --fuzz-dir tests/verification/fuzz)
for name in "${targets[@]}"; do count "$name" fuzz "$name"; done
finish fuzz
