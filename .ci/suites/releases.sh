#!/usr/bin/env bash
# Checks that programs of every release (tests/distribution/releases/releases.txt) keep working with this build. tests/distribution/releases/README.md describes
# the checks. The gate takes the programs of the first and the last release. The full tier takes those of all, and compiles their tests
# in Rust, C and C++ too.
#
#     .ci/suites/releases.sh [PART]...     by default rust, c, python, node and formats
#     .ci/suites/releases.sh tests         the last release's Python and Node tests
#     .ci/suites/releases.sh rust_tests    its Rust tests, which need a quiet machine
#     .ci/suites/releases.sh languages     its tests across languages; ZKCOORD_TEST_MATCH=REGEX runs only those ways of stopping
#
# RELEASE=COMMIT checks only that release, as if it were the last.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

PATH=$PWD/bindings-node/node_modules/.bin:$PATH
libraries=$target/debug
headers=.build/releases/include
link=(-L"$libraries" "-Wl,-rpath,$libraries" -lzkcoord)
mapfile -t releases <tests/distribution/releases/releases.txt
[ -z "${RELEASE:-}" ] || releases=("$RELEASE")
checked=("${releases[@]}")
is_full || [ -n "${RELEASE:-}" ] || checked=("${releases[0]}" "${releases[-1]}")
declare -A seen

# The functions below check the release whose sources are in $sources.

# runs COMMAND...: runs an example against the server, and shows its output only if it fails.
runs() {
    local output
    output=$(timeout 60 "$@" 2>&1) || { echo "$output" >&2 && return 1; }
}

# new_examples FUNCTION FILE...: calls the function for each example, unless an earlier release has the same.
new_examples() {
    local file hash files=()
    for file in "${@:2}"; do
        hash=$(git hash-object "$file")
        [ -n "${seen[$hash]:-}" ] || files+=("$file")
        seen[$hash]=yes
    done
    side_by_side "$1" "${files[@]}"
}

keeps_members() { count "$release: the members in $1" python3 .ci/api/released_members.py "$1" "$sources"; }

# keeps_types LANGUAGE: checks all releases at once, in the turn of the last.
keeps_types() { [ "$release" != "${releases[-1]}" ] || count "the types in $1" python .ci/api/released_types.py "$1" "${releases[@]}"; }

# is_before RELEASE: succeeds if that release came after this one.
is_before() { sed "0,/^$release$/d" tests/distribution/releases/releases.txt | grep -qFx "$1"; }

# Rust -----------------------------------------------------------------------------------------------------------------

# Notes the options with which rustc finds the core and its dependencies in the debug build. Cargo would compile all of them again
# for the workspace of a release.
prepare_rust() {
    mapfile -t crates < <(sed -nE 's#.*"([^"]*/lib(\w+)-[0-9a-f]+)\.rmeta".*#--extern=\2=\1.rlib#p' "$artifacts" | sort -u -t = -k 2,2)
}

# [crate=FOLDER] rust_compiles FILE OPTION...
rust_compiles() {
    CARGO=cargo CARGO_MANIFEST_DIR=$sources/${crate:-core} CARGO_PKG_VERSION=0.0.0 CARGO_TARGET_TMPDIR=$sources \
        nice rustc --edition 2024 --cap-lints allow --cfg 'feature="tls"' -L "$libraries/deps" "${crates[@]}" "$@"
}

rust_test() { count "$1 compiles" rust_compiles "$1" --test --emit metadata -o "$1.rmeta"; }

rust_runs() { rust_compiles "$1" -o "$1.out" && runs "$1.out"; }

rust_example() { count "$1" rust_runs "$1"; }

# The two members that the first two releases declare in ways that exclude each other. tests/distribution/releases/README.md names them.
upgrade_first_release() {
    sed -i 's/\.inspect_all(/.inspect_queues(/' "$sources/core/tests/inspect.rs"
    sed -i -E 's/LoadTurn::(found|missed),/|turn: LoadTurn| turn.\1(),/' "$sources/ffi/src/load_turn.rs"
}

# Compiles the core's calls of its transport with that of the release.
patch_compiles() {
    local crates=("${crates[@]}") name
    for name in async_io async_net; do
        rust_compiles "$sources/core/transport/${name/_/-}/src/lib.rs" --crate-type lib --crate-name $name \
            --emit metadata -o "$sources/lib$name.rmeta" || return
        crates=("${crates[@]/#--extern=$name=*/--extern=$name=$sources/lib$name.rmeta}")
    done
    rust_compiles tests/distribution/releases/patch.rs --crate-type lib --emit metadata -o "$sources/libpatch.rmeta"
}

patch_is_refused() {
    local output
    ! output=$(patch_compiles 2>&1) && grep -q '^error.*comes from another release of zkcoord' <<<"$output"
}

# The core needs the pings that the transport has had since 0.1.5. That of the first two releases does not identify itself.
check_patch() {
    if ! is_before 0f4c8c25; then
        count "$release: its patch is accepted" patch_compiles
    elif ! is_before a925dad; then
        count "$release: its patch is refused" patch_is_refused
    fi
}

check_rust() {
    local crates=("${crates[@]}") core
    keeps_members rust
    check_patch
    new_examples rust_example "$sources"/examples/*.rs
    [ "$release" != 065587a ] || upgrade_first_release
    core=$(printf '%s\n' "${crates[@]}" | sed -n 's/^--extern=zkcoord=//p')
    count "$release: ffi compiles" rust_compiles "$sources/ffi/src/lib.rs" --extern zkcoord_core="$core" \
        --crate-type lib --emit metadata -o "$sources/libffi.rmeta"
    # The part rust_tests builds those of the last release.
    is_full && [ "$release" != "${releases[-1]}" ] || return 0
    # The tests need the kit of their own release.
    rust_compiles "$sources/tests/kit/src/lib.rs" --crate-type lib --crate-name zkcoord_testkit --emit metadata -o "$sources/libkit.rmeta"
    crates=("${crates[@]/#--extern=zkcoord_testkit=*/--extern=zkcoord_testkit=$sources/libkit.rmeta}")
    side_by_side rust_test "$sources"/core/tests/{*.rs,*/main.rs}
}

# C and C++ ------------------------------------------------------------------------------------------------------------

# Precompiles a copy of zkcoord.hpp, which would otherwise take most of the time of each program.
prepare_c() {
    mkdir -p $headers
    cp -r include/. $headers
    "${cpp20[@]}" $headers/zkcoord.hpp
}

# c_compiles FILE OPTION...: a new warning breaks no program, except for those that older compilers give for what C forbids.
c_compiles() {
    case $1 in
    *.c) "${c11[@]}" -D_GNU_SOURCE -Wno-unused-result -Werror={implicit-function-declaration,incompatible-pointer-types,int-conversion} "$@" ;;
    *) "${cpp20[@]}" -w -include zkcoord.hpp "$@" ;;
    esac
}

# The suite c compiles the tests that are still the same.
c_test() { cmp -s "$1" "${1#"$sources"/}" || count "$1 compiles" c_compiles "$1" -I$headers -fsyntax-only; }

# c_runs FILE HEADERS
c_runs() { c_compiles "$1" -I"$2" -o "$1.out" "${link[@]}" && runs "$1.out"; }

c_example() { count "$1" c_runs "$1" $headers; }

c_example_as_released() { count "$1 with the header of its release" c_runs "$1" "$sources/include"; }

check_c() {
    keeps_members cpp
    # It includes a file that the suite c generates.
    rm "$sources/tests/c/header_example.c"
    ! is_full || side_by_side c_test "$sources"/tests/c/*.{c,cpp}
    new_examples c_example "$sources"/examples/*.{c,cpp}
    side_by_side c_example_as_released "$sources"/examples/*.c
}

# Python ---------------------------------------------------------------------------------------------------------------

python_example() { count "$1" runs python "$1"; }

# Builds the release's Python module, and runs it beside this build.
shares_paths() {
    local packages=$sources/bindings-python/python
    (cd "$sources" && CARGO_TARGET_DIR=target PYO3_BUILD_EXTENSION_MODULE=1 cargo build --quiet --package zkcoord-python) &&
        cp "$sources/target/debug/lib_zkcoord.so" "$packages/zkcoord/_zkcoord.abi3.so" &&
        python tests/distribution/releases/upgrade.py "$packages" &&
        PYTHONPATH=tests/kit/python python tests/distribution/releases/upgrade_jobs.py "$packages"
}

check_python() {
    count "$release: the Python API" python .ci/api/released_python.py "$sources"
    keeps_types python
    new_examples python_example "$sources"/examples/*.py
    ! is_full || [ "$release" != "${releases[-1]}" ] || count "$release: a rolling upgrade" shares_paths
}

# Node -----------------------------------------------------------------------------------------------------------------

node_example() { count "$1" runs node "$1"; }

# Checks the tests of the release with today's declarations. An error that a test expects may have gone (TS2578).
node_tests_compile() {
    local errors
    errors=$(tsc --project "$sources/bindings-node/test" --noEmit --pretty false) && return
    ! grep -v 'error TS2578' <<<"$errors" >&2
}

# Checks that everything that the release exports, and all that it leads to, can be replaced by today's.
node_types_fit() {
    local package=$sources/bindings-node later type field
    tsc --project "$package" --emitDeclarationOnly || return
    # With private members, a class would fit only itself.
    sed -i -E '/^ +(#private;|private )/d' "$package"/dist/*.d.ts
    # A program passes the Sasl and the Client of the package that it has installed.
    sed -i "s#'./sasl.js'#'zkcoord'#" "$package/dist/options.d.ts"
    find "$package/dist" -name '*.d.ts' -exec grep -qE 'function \w+\(client: Client' {} \; -exec sed -i "s#'./client.js'#'zkcoord'#" {} +
    # If a later release has widened a union, the check of that release covers it.
    while read -r later type field; do
        ! is_before "$later" ||
            sed -i -E "/^export .*(class|interface) $type /,/^}/ s/ $field: .*/ $field: import('zkcoord').${type}['$field'];/" "$package"/dist/*.d.ts
    done < <(sed -nE 's/^(\S+) node switch (\w+)\./\1 \2 /p' tests/distribution/releases/type_breaks.txt)
    {
        echo "import * as ours from 'zkcoord'; import type * as released from './dist/index.js'"
        echo "ours satisfies typeof released"
        sed -n 's/^export type \({.*}\) from .*/export type \1 from "zkcoord"/p' "$package/dist/index.d.ts"
    } >"$package/fit.ts"
    echo '{ "extends": "./tsconfig.json", "compilerOptions": { "rootDir": "." }, "include": ["fit.ts"] }' >"$package/fit.json"
    tsc --project "$package/fit.json" --noEmit
}

check_node() {
    keeps_members node
    keeps_types node
    # Without its name the release is no longer the package `zkcoord`, so its programs find this build.
    rm -f "$sources/package.json"
    echo '{ "type": "module" }' >"$sources/bindings-node/package.json"
    ln -sfn "$PWD/bindings-node/node_modules" "$sources/bindings-node/node_modules"
    count "$release: the Node declarations" node_types_fit
    count "$release: the Node tests compile" node_tests_compile
    new_examples node_example "$sources"/examples/*.mjs
}

# The last release's tests ---------------------------------------------------------------------------------------------

prepare_rust_tests() { prepare_rust; }

# rust_test_program NAME: builds it where the tests expect cargo to put it.
rust_test_program() {
    local file=$sources/core/tests/$1.rs
    [ -e "$file" ] || file=${file%.rs}/main.rs
    count "$file compiles" rust_compiles "$file" --test --crate-name "$1" -o "$sources/programs/deps/$1"
}

# run_rust_tests NAME ARGUMENT...
run_rust_tests() {
    local differences
    mapfile -t differences < <(grep -sE '^\w+::' "tests/distribution/releases/differences/$release.txt")
    count_libtest "$sources/tests.log" env --chdir "$sources/core" --unset ZKCOORD_FULL --unset ZKCOORD_HOSTS \
        "$sources/programs/deps/$1" "${@:2}" "${differences[@]/#/--skip=}"
}

# Links the release's tests and its kit with the core of this build. `layers` is left out, because it only reads sources.
check_rust_tests() {
    [ "$release" = "${releases[-1]}" ] || return 0
    local crates=("${crates[@]}") programs=$sources/programs names=(core faults limits interop processes storm idle memory) name
    mkdir -p "$programs"/{deps,examples} "$sources/.build"
    ln -sfn "$PWD"/.build/{bin,debian,jars,venv,zookeeper,zookeeper.jsa} "$sources/.build"
    crate=tests/kit rust_compiles "$sources/tests/kit/src/lib.rs" --crate-type lib --crate-name zkcoord_testkit -o "$programs/libkit.rlib"
    crates=("${crates[@]/#--extern=zkcoord_testkit=*/--extern=zkcoord_testkit=$programs/libkit.rlib}")
    rust_compiles "$sources/core/tests/support/programs/main.rs" -o "$programs/examples/test-program"
    rust_compiles "$sources/examples/lock.rs" -o "$programs/examples/lock"
    side_by_side rust_test_program "${names[@]}"
    for name in "${names[@]}"; do
        run_rust_tests "$name" --test-threads 4
        run_rust_tests "$name" --test-threads 2 --ignored ::timed_ --skip timed_long_
    done
}

# The Python and Node tests run in a copy of the release, in which the two packages are those of this build.
check_tests() {
    [ "$release" = "${releases[-1]}" ] || return 0
    local copy=$sources-tests list=tests/distribution/releases/differences/$release.txt shared python_tests node_tests
    rm -rf "$copy"
    mkdir -p "$copy/node_modules" "$copy/.build"
    git archive "$release" | tar -x -C "$copy"
    rm -r "$copy"/bindings-{node/lib,python/python}
    cp -r bindings-node/{lib,dist,package.json,*.c?s,*.node} "$copy/bindings-node"
    cp package.json Cargo.toml "$copy"
    for shared in bindings-node/node_modules bindings-python/python .build/{venv,zookeeper}; do ln -s "$PWD/$shared" "$copy/$shared"; done
    ln -s ../bindings-node "$copy/node_modules/zkcoord"
    tsc --project "$copy/bindings-node/test"
    mapfile -t python_tests < <(grep -s '^[^#]*\.py::' "$list")
    node_tests=$(grep -sEv '^#|::|^$' "$list" | paste -sd '|' || true)
    # Timed tests need a quiet machine.
    count_report "$copy/python.xml" env --chdir "$copy" --unset ZKCOORD_FULL pytest --quiet --numprocesses 3 --dist loadfile \
        -m 'not timed' --junit-xml python.xml "${python_tests[@]/#/--deselect=bindings-python/tests/}"
    # Node runs every test whose parent matches, and <root> is the parent of all.
    count_report "$copy/node.xml" env --chdir "$copy/bindings-node" --unset ZKCOORD_FULL node --test --test-concurrency=3 \
        --test-reporter=spec --test-reporter-destination=stdout --test-reporter=junit --test-reporter-destination=../node.xml \
        --test-name-pattern="^(?!(<root>|$node_tests)$)" "$copy"/bindings-node/dist-test/*.test.js
}

prepare_languages() { prepare_rust; }

# The release's own script runs its tests/languages, in a copy that has the headers, libraries and packages of this build.
check_languages() {
    [ "$release" = "${releases[-1]}" ] || return 0
    local copy=$sources-languages program differences
    rm -rf "$copy"
    mkdir -p "$copy"/{.build,bindings-node,target/debug}
    git archive "$release" .ci docs/once.md examples tests/{kit,languages} | tar -x -C "$copy"
    # 0.1.6 pauses the job, and expects a planned stop to give it its trigger back. Without the pause, all of its table holds.
    sed -i '/await job.pause()/d' "$copy/tests/languages/endings.test.mjs"
    ln -s "$PWD"/{include,node_modules} "$copy"
    ln -s "$PWD/bindings-node/node_modules" "$copy/bindings-node"
    ln -s "$PWD/.build/venv" "$copy/.build"
    ln -s "$kit" "$libraries"/libzkcoord.so* "$copy/target/debug"
    for program in candidate {endings,outcomes,restart,stopping}/main; do
        rust_compiles "$copy/tests/languages/$program.rs" -o "$copy/target/debug/${program%/*}-rust"
    done
    differences=$(grep -soP '^stopping\.test\.mjs::\K.*' "tests/distribution/releases/differences/$release.txt" | paste -sd '|' || true)
    count "$release: tests/languages" env --unset ZKCOORD_FULL CARGO_TARGET_DIR="$copy/target" \
        ZKCOORD_TEST_MATCH="^(?!($differences)$).*(${ZKCOORD_TEST_MATCH:-})" \
        "$copy/.ci/suites/languages.sh" ${ZKCOORD_TEST_MATCH:+stopping}
}

# Stored formats -------------------------------------------------------------------------------------------------------

prepare_formats() {
    "${cpp17[@]}" -Iinclude tests/distribution/releases/store.cpp -o "$libraries/store" "${link[@]}"
}

# Only the last release counts: core/tests/core/stored.rs opens the nodes of all.
check_formats() {
    [ "$release" = "${releases[-1]}" ] || return 0
    count "formats change with their versions only" "$kit" run -- \
        python tests/distribution/releases/stored.py "$libraries/store" "tests/distribution/releases/stored/$release.txt"
}

# The script calls itself within the test kit, which provides a server.
if [ "${1:-}" != --with-server ]; then
    [ $# -gt 0 ] || set -- rust c python node formats
    build
    exec "$kit" run -- bash .ci/suites/releases.sh --with-server "$@"
fi

shopt -s nullglob
for part in "${@:2}"; do
    ! declare -F "prepare_$part" >/dev/null || "prepare_$part"
    for release in "${checked[@]}"; do
        echo "--- $part of $release"
        sources=$(unpack "$release")
        "check_$part"
    done
done
finish releases
