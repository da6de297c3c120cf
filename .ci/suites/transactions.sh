#!/usr/bin/env bash
# Runs the manual's recipes under real web servers and Celery, with Debian's PostgreSQL, and disturbs their requests. `make guide` runs this.
# Arguments go to pytest: -k nestjs
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

.ci/setup.sh tests check transactions
build
export PYTHONPATH=$PWD/tests/kit/python${PYTHONPATH:+:$PYTHONPATH}
# The blocks that the tests run, for .ci/docs/guide.py.
export ZKCOORD_TEST_RAN=$logs/served.txt
rm -f "$ZKCOORD_TEST_RAN"
report=$logs/transactions.xml
count_report "$report" pytest -c /dev/null --rootdir . --quiet --capture=no --timeout=600 -p no:cacheprovider -p no:asyncio \
    --junit-xml "$report" tests/integrations/transactions "$@"
finish transactions
