#!/usr/bin/env bash
# Tests the files of contrib/ with Debian's Prometheus.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

.ci/setup.sh --prometheus
PATH=$PWD/.build/prometheus/usr/bin:$PATH

check promtool check rules contrib/prometheus/alerts.yml
check promtool test rules contrib/prometheus/alerts.test.yml
finish prometheus
