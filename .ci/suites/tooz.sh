#!/usr/bin/env bash
# Runs the tests in tooz's wheel, unchanged, with our driver and with tooz's own for kazoo, against one server. None of ours may fail,
# and no more may be skipped than with that driver. Then runs tests/integrations/tooz, and checks the types of the driver.
source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

requirements=tests/integrations/tooz/requirements.txt
packages=$PWD/.build/tooz

if [ "${1:-}" != --with-server ]; then
    build
    if ! cmp -s $requirements "$packages/stamp"; then
        rm -rf "$packages"
        pip install --quiet --disable-pip-version-check --no-deps --target "$packages" -r $requirements
        cp $requirements "$packages/stamp"
    fi
    exec "$kit" run -- bash .ci/suites/tooz.sh --with-server
fi
export PYTHONPATH=$packages:$PWD/tests/kit/python

# run_tests NAME PYTEST_ARGUMENT...: writes the report of that name.
run_tests() {
    rm -f "$logs/tooz-$1.xml"
    pytest -c /dev/null --rootdir . --quiet -rfEs --timeout 120 -p no:cacheprovider -p no:asyncio --junit-xml "$logs/tooz-$1.xml" "${@:2}" || true
}

skipped() { grep -o '<skipped ' "$logs/tooz-$1.xml" | wc -l; }

for driver in kazoo zkcoord; do
    echo "==> $driver://"
    # That test dials port 1, which is not ours.
    TOOZ_TEST_URL=$driver://$ZKCOORD_HOSTS run_tests $driver --pyargs tooz.tests.test_{coordination,partitioner} \
        -k 'not test_connection_error_bad_host'
done
run_tests own tests/integrations/tooz

for report in zkcoord own; do
    read -r ok bad < <(python3 .ci/tools/junit.py "$logs/tooz-$report.xml")
    add "$ok" "$bad"
    count "tests ran: $report" [ "$ok" != 0 ]
done
count "no more tests are skipped than with kazoo" [ "$(skipped zkcoord)" -le "$(skipped kazoo)" ]
check mypy --strict bindings-python/python/zkcoord/_tooz
finish tooz
