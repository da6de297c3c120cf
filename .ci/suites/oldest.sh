#!/usr/bin/env bash
# Runs the recipes for frameworks with the oldest versions that the manual names, which tests/integrations/oldest pins.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

pins=tests/integrations/oldest
packages=$PWD/.build/oldest

.ci/setup.sh tests check transactions
build
if ! cat $pins/{requirements.txt,package.json} | cmp -s - "$packages/stamp"; then
    rm -rf "$packages"
    pip install --quiet --disable-pip-version-check --target "$packages/python" -r $pins/requirements.txt
    cp $pins/package.json "$packages"
    npm install --prefix "$packages" --ignore-scripts --no-audit --no-fund --loglevel=error
    cat $pins/{requirements.txt,package.json} >"$packages/stamp"
fi
export PYTHONPATH=$packages/python ZKCOORD_TEST_FRAMEWORKS=$packages/node_modules

# FastAPI runs under a real server below, because its old test client lacks what these tests need. Old versions use deprecated calls.
check .ci/suites/python.sh test tests/test_frameworks.py --quiet -W ignore::DeprecationWarning -k 'celery or apscheduler or django'
check .ci/suites/node.sh test frameworks
check .ci/suites/transactions.sh
finish oldest
