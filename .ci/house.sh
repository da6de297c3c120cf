#!/usr/bin/env bash
# Checks the house rules that no compiler knows: the same members in all languages, and what the
# documents refer to. Needs no server, and takes a few seconds. Prints `house: N passed, M failed` at the end.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# Fails if a document tells its readers to install from a registry that does not have the package yet.
claims_no_published_package() {
    ! git grep -nE '(pip|npm|yarn|pnpm|cargo|uv) (install|i|add) (-[^ ]+ )*zkcoord\b' -- '*.md' '*.rs' '*.py' '*.ts' '*.toml' '*.json'
}

check python3 .ci/parity.py --check
check python3 .ci/links.py
check python3 .ci/names.py
check python3 .ci/guide.py --check
check python3 .ci/troubleshooting.py --check
check python3 benches/charts.py --check
check claims_no_published_package

finish house
