#!/usr/bin/env bash
# Runs the recipes of docs/transactions.md under real web servers and Celery, with Debian's PostgreSQL.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

.ci/setup.sh tests check transactions
build
export PYTHONPATH=$PWD/tests/kit/python
report=$logs/transactions.xml
count_report "$report" pytest -c /dev/null --rootdir . --quiet --capture=no --timeout=600 -p no:cacheprovider -p no:asyncio \
    --junit-xml "$report" tests/integrations/transactions "$@"
finish transactions
