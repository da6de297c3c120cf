#!/usr/bin/env bash
# Builds the site into .build/site/book: the documents with a search, the API references below them, and llms.txt. Fails at
# a warning of any tool, and at a dead link. The first run installs the tools into .build/site/tools.
#
#     .ci/suites/docs.sh          everything
#     .ci/suites/docs.sh pages    only the documents, in seconds; links to the API references are dead then
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

MDBOOK=0.5.2
PDOC=16.0.0
TYPEDOC=0.28.20
TYPESCRIPT=6.0.3 # the newest that this typedoc supports

site=$PWD/.build/site
tools=$site/tools
book=$site/book
export PYTHONPATH=$tools/python

# install NAME VERSION COMMAND...: runs the command once for each version.
install() {
    local stamp=$tools/$1.version
    [ "$(cat "$stamp" 2>/dev/null)" != "$2" ] || return 0
    echo "docs: installing $1 $2" >&2
    "${@:3}" >&2
    echo "$2" >"$stamp"
}

# A prebuilt program if there is micromamba; compiling it takes minutes.
install_mdbook() {
    if command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$tools/mdbook" --channel conda-forge "mdbook=$MDBOOK"
    else
        cargo install --quiet --locked "mdbook@$MDBOOK" --no-default-features --features search --root "$tools/mdbook"
    fi
}

install_tools() {
    mkdir -p "$tools"
    install mdbook $MDBOOK install_mdbook
    [ "${1:-}" != pages ] || return 0
    .ci/setup.sh doxygen
    install pdoc $PDOC .build/venv/bin/pip install --quiet --disable-pip-version-check --target "$tools/python" "pdoc==$PDOC"
    install typedoc "$TYPEDOC with TypeScript $TYPESCRIPT" npm install --no-audit --no-fund --loglevel=error \
        --prefix "$tools/node" "typedoc@$TYPEDOC" "typescript@$TYPESCRIPT"
}

# Runs a command that must not print a warning.
quietly() {
    local output
    output=$("$@" 2>&1) || { echo "$output" && return 1; }
    ! grep -iE '\bwarn(ing)?\b' <<<"$output"
}

build_pages() {
    rm -rf "$book"
    python3 .ci/docs/site.py make "$site/src" || return
    cp .ci/docs/book.toml .ci/docs/site.css "$site/"
    quietly "$tools/mdbook/bin/mdbook" build "$site" || return
    # To the library itself, so that no search comes first.
    cat .ci/docs/search.js >>"$(echo "$book"/elasticlunr-*.js)"
}

build_rust() {
    RUSTDOCFLAGS=-Dwarnings cargo doc --quiet --package zkcoord --no-deps || return
    cp -R "$target/doc" "$book/api/rust"
}

# The annotations of private attributes, which pdoc does not show, have types that exist only for type checkers.
build_python() {
    build
    quietly .build/venv/bin/python -W "ignore:Error parsing type annotation" -m pdoc --docformat google --no-show-source \
        --output-directory "$book/api/python" zkcoord zkcoord.aio zkcoord.testing zkcoord.diagnostics zkcoord.prometheus zkcoord.opentelemetry
}

# Meter and Tracer only spell out what we use of OpenTelemetry's types.
build_node() {
    (cd bindings-node && quietly "$tools/node/node_modules/.bin/typedoc" --treatWarningsAsErrors --readme none \
        --intentionallyNotExported Meter --intentionallyNotExported Tracer \
        --disableSources --name "zkcoord for Node" --out "$book/api/node" lib/index.ts lib/testing.ts)
}

build_c() {
    mkdir -p "$book/api/c"
    quietly doxygen - <<END
PROJECT_NAME = "zkcoord for C and C++"
INPUT = include
RECURSIVE = YES
# Only the headers: doxygen cannot follow the links of README.md to the guides.
FILE_PATTERNS = *.h *.hpp
# This specialization of a template of the standard library confuses doxygen.
INPUT_FILTER = "sed /std::is_error_code_enum/d"
HTML_OUTPUT = $book/api/c
GENERATE_LATEX = NO
QUIET = YES
EXTRACT_ALL = YES
END
}

install_tools "$@"
count "the documents" build_pages
if [ "${1:-}" = pages ]; then
    python3 .ci/docs/site.py finish "$book" || true
    exit
fi
for language in rust python node c; do
    count "the API reference of $language" "build_$language"
done
count "links" python3 .ci/docs/site.py finish "$book"
echo "The site is in $book; to read it: python3 -m http.server --directory $book"
finish docs
