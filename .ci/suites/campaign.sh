#!/usr/bin/env bash
# zkcoord, kazoo and Curator go through one schedule of faults on real servers. See tests/verification/campaign/README.md.
#
#     .ci/suites/campaign.sh                              the tests of the checker, and a minute of a fixed seed
#     .ci/suites/campaign.sh --minutes N [--seed SEED]    only a campaign
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

build
export PYTHONPATH=tests/kit/python
[ $# = 0 ] || exec python tests/verification/campaign/campaign.py "$@"

check pytest -c /dev/null --rootdir . --quiet -p no:cacheprovider -p no:asyncio tests/verification/campaign
check python tests/verification/campaign/campaign.py --minutes 1 --seed 34
finish campaign
