#!/usr/bin/env bash
# zkcoord, kazoo and Curator go through one schedule of faults on real servers. See tests/verification/campaign/README.md.
#
#     .ci/suites/campaign.sh                              the tests of the checker, a minute of a fixed seed, and one outage
#     .ci/suites/campaign.sh --minutes N [--seed SEED]    only a campaign
#     .ci/suites/campaign.sh outages NAME...              only the comparison of these outages, or of `all`
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

build
export PYTHONPATH=tests/kit/python
[ "${1:-}" != outages ] || exec python tests/verification/campaign/outages.py "${@:2}"
[ $# = 0 ] || exec python tests/verification/campaign/campaign.py "$@"

check pytest -c /dev/null --rootdir . --quiet -p no:cacheprovider -p no:asyncio tests/verification/campaign
check python tests/verification/campaign/campaign.py --minutes 1 --seed 34
check python tests/verification/campaign/outages.py freeze
finish campaign
