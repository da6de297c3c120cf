"""How a close treats jobs, blocks and bare guards that run side by side."""

import contextvars
import threading

import pytest
import zkcoord
from conftest import TIMEOUT, Background


def elsewhere(fn):
    return Background(lambda: contextvars.Context().run(fn))


@pytest.mark.parametrize("checks_guard", [True, False])
def test_a_job_that_closes_its_client_counts_unless_it_checks_its_guard(sandbox, client, checks_guard):
    def job(guard):
        client.close()
        return checks_guard and guard.is_held

    client.once("/job", every=86400).serve(job)
    assert (sandbox.client().once("/job").status().last_success is None) == checks_guard
