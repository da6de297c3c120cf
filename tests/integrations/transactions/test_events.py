"""Runs each recipe that serves requests through six events. All recipes meet an event together, to share its waits."""

import functools
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
import zkcoord
from recipes import RECIPES, Recipe
from trial import Service, Trial
from zkcoord_testkit import ZooKeeper

# No lease is longer than the default session timeout.
OUTAGE = 10

# Takes every recipe through the steps.
Each = Callable[..., None]


def zookeeper_restarts(each: Each, zookeeper: ZooKeeper) -> None:
    each(Trial.begin)
    zookeeper.kill(0)
    time.sleep(OUTAGE)
    each(Trial.resume, Trial.expect_rollback, Trial.call_during_the_outage)
    zookeeper.start_node(0)
    zookeeper.wait_ready()


def session_expires(each: Each, zookeeper: ZooKeeper) -> None:
    """The commit can no longer be stopped, so only the release learns of the loss."""
    each(Trial.begin, lambda trial: trial.expire_session(zookeeper), Trial.resume, Trial.expect_success)


def database_drops(each: Each, _: ZooKeeper) -> None:
    each(Trial.begin, Trial.drop_connections, Trial.resume)


def request_times_out(each: Each, _: ZooKeeper) -> None:
    each(Trial.begin, Trial.time_out, Trial.overlap, Trial.resume)


def caller_leaves(each: Each, _: ZooKeeper) -> None:
    each(Trial.begin, Trial.leave, Trial.overlap, Trial.resume)


def lock_is_busy(each: Each, _: ZooKeeper) -> None:
    each(Trial.call_while_busy)


Event = Callable[[Each, ZooKeeper], None]
MOMENTS: dict[Event, tuple[str, ...]] = {
    lock_is_busy: ("start",),
    database_drops: ("statement", "commit"),
    request_times_out: ("queue", "statement", "commit"),
    caller_leaves: ("queue", "statement", "commit"),
    zookeeper_restarts: ("statement", "commit"),
    session_expires: ("commit",),
}


def applies(event: Event, moment: str, recipe: Recipe) -> bool:
    if not recipe.has_database:
        return event is zookeeper_restarts and moment == "statement"
    needs_lock = moment == "queue" or event is session_expires
    return not ((needs_lock and not recipe.lock) or (moment == "commit" and recipe.body))


CASES = [
    pytest.param(event, moment, name, id=f"{event.__name__}-{moment}-{name}")
    for event, moments in MOMENTS.items()
    for moment in moments
    for name, recipe in RECIPES.items()
    if applies(event, moment, recipe)
]


@pytest.fixture(scope="module")
def services(
    request: pytest.FixtureRequest,
    tmp_path_factory: pytest.TempPathFactory,
    zookeeper: ZooKeeper,
    database: psycopg.Connection,
) -> Iterator[dict[str, Service]]:
    """The recipes of the selected tests."""
    selected = {item.callspec.params["name"] for item in request.session.items if item.path == request.path}
    with zkcoord.connect(zookeeper.hosts) as client, ThreadPoolExecutor(len(selected)) as pool:
        services = {
            name: Service(RECIPES[name], account, tmp_path_factory.mktemp(name), client)
            for account, name in enumerate(sorted(selected), 100)
        }
        yield services
        list(pool.map(lambda service: service.running.close(), services.values()))


@pytest.fixture(scope="module")
def failures(
    services: dict[str, Service], zookeeper: ZooKeeper, database: psycopg.Connection
) -> Callable[[Event, str], dict[str, Exception]]:
    """Runs an event once, and returns the first failure of each recipe."""

    @functools.cache
    def run(event: Event, moment: str) -> dict[str, Exception]:
        failures: dict[str, Exception] = {}
        trials = {
            name: Trial(service, moment, database)
            for name, service in services.items()
            if applies(event, moment, service.recipe)
        }

        def advance(name: str, steps: tuple[Callable[[Trial], None], ...]) -> None:
            try:
                for step in () if name in failures else steps:
                    step(trials[name])
            except Exception as error:
                failures[name] = error
                trials[name].abort()

        def each(*steps: Callable[[Trial], None]) -> None:
            with ThreadPoolExecutor(len(trials)) as pool:
                list(pool.map(advance, trials, [steps] * len(trials)))

        each(Trial.prepare)
        event(each, zookeeper)
        each(Trial.verify)
        return failures

    return run


@pytest.mark.parametrize(("event", "moment", "name"), CASES)
def test_recipe(
    failures: Callable[[Event, str], dict[str, Exception]],
    services: dict[str, Service],
    event: Event,
    moment: str,
    name: str,
) -> None:
    if failure := failures(event, moment).get(name):
        failure.add_note(f"The server's output is in {services[name].folder}/server.log")
        raise failure
