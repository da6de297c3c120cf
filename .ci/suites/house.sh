#!/usr/bin/env bash
# Checks the house rules that no compiler knows: the same members in all languages, and what the
# documents refer to. Needs no server, and takes a few seconds. Prints `house: N passed, M failed` at the end.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

# A registry keeps the README that was uploaded with a version.
package_readmes_suit_registries() {
    ! grep -nE 'file:///|not (published|on crates.io)' {core,bindings-python,bindings-node}/README.md
}

# Cargo packs only the crate's own folder.
published_crates_have_the_licence() {
    local manifest
    for manifest in $(git grep -L '^publish = false' -- '*/Cargo.toml'); do
        cmp LICENSE "${manifest%/*}/LICENSE" || return
    done
}

check python3 .ci/api/parity.py --check
check python3 .ci/docs/links.py
check python3 .ci/docs/names.py
check python3 .ci/docs/guide.py --check
check python3 .ci/api/troubleshooting.py --check
check python3 benches/charts.py --check
check package_readmes_suit_registries
check published_crates_have_the_licence
check env PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 pytest -c /dev/null --rootdir . --quiet tests/distribution/publishing/test_scripts.py

finish house
