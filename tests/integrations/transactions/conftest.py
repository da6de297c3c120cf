"""One ZooKeeper and one PostgreSQL for all tests."""

import os
from collections.abc import Iterator

import psycopg
import pytest
from processes import postgresql
from zkcoord_testkit import Kit, ZooKeeper

# `deposits` has a row for each committed update. A request stops in `pause` while a test holds that advisory lock.
# A commit takes 30 ms, as with a synchronous replica.
SCHEMA = """
CREATE TABLE accounts (id integer PRIMARY KEY, balance bigint);
CREATE TABLE deposits (account integer);
CREATE FUNCTION pause(account integer, moment text) RETURNS void LANGUAGE sql
    AS 'SELECT pg_advisory_xact_lock_shared(account, hashtext(moment))';
CREATE FUNCTION on_update() RETURNS trigger LANGUAGE plpgsql
    AS $$BEGIN INSERT INTO deposits VALUES (NEW.id); PERFORM pause(NEW.id, 'statement'); RETURN NULL; END$$;
CREATE FUNCTION on_commit() RETURNS trigger LANGUAGE plpgsql
    AS $$BEGIN PERFORM pg_sleep(0.03), pause(NEW.id, 'commit'); RETURN NULL; END$$;
CREATE TRIGGER on_update AFTER UPDATE ON accounts FOR EACH ROW EXECUTE FUNCTION on_update();
CREATE CONSTRAINT TRIGGER on_commit AFTER UPDATE ON accounts INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION on_commit();
"""


@pytest.fixture(scope="session")
def zookeeper() -> Iterator[ZooKeeper]:
    with Kit() as kit, kit.zookeeper() as zookeeper:
        yield zookeeper


@pytest.fixture(scope="session")
def database(zookeeper: ZooKeeper) -> Iterator[psycopg.Connection]:
    """Also points the environment at both servers."""
    with postgresql() as port, pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith(("PG", "CELERY_", "GUNICORN_"))]:
            patch.delenv(name)
        settings = {
            "PGHOST": "127.0.0.1",
            "PGPORT": port,
            "PGUSER": "postgres",
            "ZKCOORD_HOSTS": zookeeper.hosts,
        }
        for name, value in settings.items():
            patch.setenv(name, str(value))
        with psycopg.connect(autocommit=True) as connection:
            connection.execute(SCHEMA)
            yield connection
