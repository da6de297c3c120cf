#!/usr/bin/env bash
# Checks the house rules that no compiler knows: the same members in all languages, and what the
# documents refer to. Needs no server, and takes a few seconds. Prints `house: N passed, M failed` at the end.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

# Fails if a document tells its readers to install from a registry that does not have the package yet.
claims_no_published_package() {
    ! git grep -nE '(pip|npm|yarn|pnpm|cargo|uv) (install|i|add) (-[^ ]+ )*zkcoord\b' -- '*.md' '*.rs' '*.py' '*.ts' '*.toml' '*.json'
}

check python3 .ci/api/parity.py --check
check python3 .ci/docs/links.py
check python3 .ci/docs/names.py
check python3 .ci/docs/guide.py --check
check python3 .ci/api/troubleshooting.py --check
check python3 benches/charts.py --check
check claims_no_published_package

finish house
