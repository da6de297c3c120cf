#!/usr/bin/env bash
# Checks the format of all sources and runs the linters, or formats the sources.
#
#     .ci/suites/lint.sh [LANGUAGE]...            checks and changes nothing; the last line is `lint: N passed, M failed`
#     .ci/suites/lint.sh --fix [LANGUAGE]...      formats
#
# LANGUAGE is rust, python, node, c (which is C and C++), shell or workflows; the default is all of them.
# Linters cover all code. Type checkers cover the packages, the examples and the tests of types.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

settings=bindings-python/pyproject.toml
export PYRIGHT_PYTHON_IGNORE_WARNINGS=1

# files PATHSPEC...: prints the files of the work tree that match and that git does not ignore, one per line.
files() {
    local file
    git ls-files --cached --others --exclude-standard -- "$@" | sort -u | while read -r file; do
        [ ! -f "$file" ] || echo "$file"
    done
}

# Without the code blocks of Markdown files, which ruff would format too.
python_files() { files '*.py' '*.pyi'; }

# zkcoord.h is generated, and preamble.h is the template that it begins with.
c_files() { files '*.c' '*.h' '*.cpp' '*.hpp' ':!include/zkcoord.h' ':!ffi/preamble.h'; }
shell_files() { files '*.sh' .ci/run; }

# The other workspaces need builds of their own for clippy, so their suites run it.
format_rust() {
    cargo fmt --all "$@" &&
        files 'tests/verification/fuzz/*.rs' 'tests/verification/simulation/*.rs' 'tests/verification/threads/*.rs' | xargs rustfmt --edition 2024 "$@"
}

check_rust() {
    format_rust --check &&
        workspace clippy --lib --bins --examples --tests --quiet -- -D warnings
}
fix_rust() { format_rust; }

check_python() {
    python_files | xargs ruff check --quiet --config $settings &&
        python_files | xargs ruff format --quiet --check --config $settings &&
        mypy --config-file $settings bindings-python/{python,tests/typing} examples/{*,everyday/*,tutorial/shop,paid_api/gateway,plans/usage}.py benches/{batch,calls/count}.py &&
        pyright bindings-python/python/zkcoord bindings-python/tests/typing &&
        PYTHONPATH=bindings-python/python pyright --verifytypes zkcoord --ignoreexternal | grep -v '^   zkcoord'
}
# Sorts imports, too.
fix_python() {
    python_files | xargs ruff check --quiet --config $settings --select I --fix &&
        python_files | xargs ruff format --quiet --config $settings
}

check_node() { npm --prefix bindings-node run --silent lint; }
fix_node() { npm --prefix bindings-node run --silent format; }

check_c() { c_files | xargs clang-format --dry-run --Werror; }
fix_c() { c_files | xargs clang-format -i; }

# shfmt takes its settings from .editorconfig.
check_shell() {
    shell_files | xargs shfmt --diff &&
        shell_files | xargs shellcheck --severity=warning --external-sources --source-path=SCRIPTDIR
}
fix_shell() { shell_files | xargs shfmt --write; }

check_workflows() {
    zizmor --offline --quiet --no-progress --strict-collection .github || return
    if command -v actionlint >/dev/null; then
        SHELLCHECK_OPTS=--severity=warning actionlint
    else
        echo "skipped: actionlint, which is missing. Put it on the PATH, or let micromamba fetch it"
    fi
}
# They have no formatter.
fix_workflows() { :; }

.ci/setup.sh tests check
action=check
if [ "${1:-}" = --fix ]; then
    action=fix
    shift
fi
[ $# -gt 0 ] || set -- rust python node c shell workflows

for language in "$@"; do
    declare -F "${action}_$language" >/dev/null || {
        echo "lint: there is no language \"$language\": use rust, python, node, c, shell or workflows" >&2
        exit 2
    }
    check "${action}_$language"
done
[ "$failed" = 0 ] || echo "lint: 'make format' corrects formatting; the messages above say what else is wrong" >&2
finish lint
