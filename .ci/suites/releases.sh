#!/usr/bin/env bash
# Checks that programs of the last release keep working with this build, once they have taken the upgrade steps of the changelog.
# tests/distribution/releases/README.md describes the parts.
#
#     .ci/suites/releases.sh [PART]...     by default examples and formats; in the full tier also programs, manual and upgrade
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

folder=tests/distribution/releases
release=$(tail -n 1 $folder/releases.txt)
libraries=$target/debug
link=(-L"$libraries" "-Wl,-rpath,$libraries" -lzkcoord)

# Prints the folder of a copy of the release, with the upgrade steps applied, and with this build in place of its own.
upgraded_copy() {
    local copy=$PWD/.build/releases/$release-upgraded shared
    rm -rf "$copy"
    mkdir -p "$copy"/{.build/logs,node_modules}
    git archive "$release" | tar -x -C "$copy" --exclude=include --exclude=bindings-{node/lib,python/python} || return
    patch --quiet --strip 1 --directory "$copy" <$folder/upgrade_steps.patch >&2 || return
    cp -R bindings-node/{lib,dist,package.json,*.c?s,*.node} "$copy/bindings-node"
    cp package.json Cargo.toml "$copy"
    for shared in include bindings-node/node_modules bindings-python/python .build/{venv,zookeeper}; do
        ln -s "$PWD/$shared" "$copy/$shared"
    done
    ln -s ../bindings-node "$copy/node_modules/zkcoord"
    mkdir "$copy/target" && ln -s "$libraries" "$copy/target/debug" && echo "$copy"
}

# runs FILE: compiles an example if it needs that, and runs it. Shows its output only if it fails.
runs() {
    local program=$1.out crates output
    case $1 in
    *.c) "${c11[@]}" -D_GNU_SOURCE -Iinclude "$1" -o "$program" "${link[@]}" ;;
    *.cpp) "${cpp20[@]}" -Iinclude "$1" -o "$program" "${link[@]}" ;;
    *.rs)
        # Cargo would compile the core and its dependencies again for the workspace of the release.
        mapfile -t crates < <(sed -nE 's#.*"([^"]*/lib(zkcoord|tokio)-[0-9a-f]+)\.rmeta".*#--extern=\2=\1.rlib#p' "$artifacts" | sort -u -t = -k 2,2)
        nice rustc --edition 2024 --cap-lints allow -L "$libraries/deps" "${crates[@]}" "$1" -o "$program"
        ;;
    *) program=$1 ;;
    esac || return
    output=$(run_example "$program" 2>&1) || { echo "$output" >&2 && return 1; }
}

example() { count "$release: ${1#"$copy"/}" runs "$1"; }

check_examples() { side_by_side example "$copy"/examples/*.{c,cpp,rs,py,mjs}; }

# One at a time, because some start many processes. In the copy, because they are compiled beside their sources.
check_programs() {
    local program
    mkdir "$copy/programs" && cp $folder/programs/*.* "$copy/programs"
    for program in "$copy"/programs/*; do
        PYTHONPATH=$PWD/tests/kit/python count "${program#"$copy"/}" runs "$program"
    done
}

# The release's own tests extract the programs from its manual.
check_manual() {
    .ci/setup.sh check
    local in_copy=(env --chdir "$copy" --unset ZKCOORD_FULL CARGO_TARGET_DIR="$copy/target")
    count "$release: the manual's Rust, C and C++" "${in_copy[@]}" python tests/docs/run.py rust c cpp
    count_report "$copy/python.xml" "${in_copy[@]}" pytest --quiet --numprocesses 3 --junit-xml python.xml \
        bindings-python/tests/test_{readme,docs,frameworks,migration}.py
    bindings-node/node_modules/.bin/tsc --project "$copy/bindings-node/test"
    count_report "$copy/node.xml" "${in_copy[@]}" env --chdir bindings-node node --test --test-concurrency=3 \
        --test-reporter=spec --test-reporter-destination=stdout --test-reporter=junit --test-reporter-destination=../node.xml \
        dist-test/{readme,docs,frameworks,tutorial}.test.js
}

# Builds the release's Python module, and runs it beside this build.
shares_paths() {
    local sources packages
    sources=$(unpack "$release") && packages=$sources/bindings-python/python &&
        (cd "$sources" && CARGO_TARGET_DIR=target PYO3_BUILD_EXTENSION_MODULE=1 cargo build --quiet --package zkcoord-python) &&
        cp "$sources/target/debug/lib_zkcoord.so" "$packages/zkcoord/_zkcoord.abi3.so" &&
        python $folder/upgrade.py "$packages" &&
        python $folder/upgrade_mixed.py "$packages" &&
        python $folder/upgrade_semaphore.py "$packages" &&
        PYTHONPATH=tests/kit/python python $folder/upgrade_crowd.py "$packages" &&
        PYTHONPATH=tests/kit/python python $folder/upgrade_counter.py "$packages" &&
        PYTHONPATH=tests/kit/python python $folder/upgrade_jobs.py "$packages"
}

check_upgrade() { count "$release: a rolling upgrade" shares_paths; }

check_formats() {
    "${cpp17[@]}" -Iinclude $folder/store.cpp -o "$libraries/store" "${link[@]}"
    count "formats change with their versions only" "$kit" run -- python $folder/stored.py "$libraries/store" "$folder/stored/$release.txt"
}

# The script calls itself within the test kit, which provides a server.
if [ "${1:-}" != --with-server ]; then
    if [ $# = 0 ]; then
        set -- examples formats
        ! is_full || set -- "$@" programs manual upgrade
    fi
    build
    exec "$kit" run -- bash .ci/suites/releases.sh --with-server "$@"
fi

copy=$(upgraded_copy)
for part in "${@:2}"; do
    echo "--- $part of $release"
    "check_$part"
done
finish releases
