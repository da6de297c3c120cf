#!/usr/bin/env bash
# Rehearses a release against an npm registry and a Python index on loopback, with the debug build in place of the optimized one. Then
# installs from them and from git with the newest npm, and takes locks in the newest Node, Bun and Deno. Needs Linux on x64.
#
#     .ci/suites/publishing.sh [PYTEST_ARGUMENT]...
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

.ci/setup.sh tests dist publishing
build
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

count_report "$logs/publishing.xml" "$kit" run -- pytest --quiet --timeout 900 --basetemp "$scratch/tests" \
    --junit-xml "$logs/publishing.xml" tests/distribution/publishing/test_release.py "$@"
finish publishing
