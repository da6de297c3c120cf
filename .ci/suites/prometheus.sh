#!/usr/bin/env bash
# Tests the files of contrib/ with Debian's Prometheus, and lets it scrape programs. See tests/integrations/prometheus/test_prometheus.py.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

.ci/setup.sh prometheus

check promtool check rules contrib/prometheus/alerts.yml
check promtool test rules contrib/prometheus/alerts.test.yml

build
export PROGRAM_C=$target/debug/scraped-c PYTHONPATH=tests/kit/python
"${c11[@]}" "${warnings[@]}" -Iinclude tests/integrations/prometheus/program.c -o "$PROGRAM_C" \
    -pthread -L"$target/debug" -lzkcoord -Wl,-rpath,"$target/debug"
check pytest -c /dev/null --rootdir . --quiet --capture=no --timeout=600 -p no:cacheprovider -p no:asyncio tests/integrations/prometheus
finish prometheus
