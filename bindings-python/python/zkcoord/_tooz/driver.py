"""The class that tooz loads. Its base classes document the methods."""
# pyright: reportMissingImports=false

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar

import tooz
from oslo_utils.netutils import SplitResult
from tooz import coordination, utils
from tooz.coordination import Capabilities, Characteristics, CoordinatorResult

import zkcoord
from zkcoord._interpreter.secrets import takes_secrets
from zkcoord._tooz.errors import translated
from zkcoord._tooz.groups import LEADER, LOCKS, Groups
from zkcoord._tooz.lock import Lock
from zkcoord._tooz.settings import Settings, text

_T = TypeVar("_T")


class _Started(NamedTuple):
    client: zkcoord.Client
    groups: Groups


class Driver(coordination.CoordinationDriverCachedRunWatchers, coordination.CoordinationDriverWithExecutor):
    """Locks, groups and leaders of tooz over one client of zkcoord."""

    CHARACTERISTICS = (
        Characteristics.NON_TIMEOUT_BASED,
        Characteristics.DISTRIBUTED_ACROSS_THREADS,
        Characteristics.DISTRIBUTED_ACROSS_PROCESSES,
        Characteristics.DISTRIBUTED_ACROSS_HOSTS,
        Characteristics.SEQUENTIAL,
    )

    @takes_secrets
    def __init__(self, member_id: bytes, parsed_url: SplitResult, options: dict[str, Any]) -> None:
        super().__init__(member_id, parsed_url, options)
        self._settings = Settings(parsed_url, options)
        self._state: _Started | None = None
        self._held: set[Lock] = set()
        self._leaders: dict[str, Lock] = {}

    def _start(self) -> None:
        with translated():
            client = self._settings.connect(text(self._member_id))
        self._state = _Started(client, Groups(client, self._settings, self._member_id))

    def _stop(self) -> None:
        with translated():
            self._client().close()
        self._state = None
        for lock in list(self._held):
            while lock.acquired:
                lock.release()

    def _started_state(self) -> _Started:
        if self._state is None:
            raise tooz.ToozError("the driver has not been started")
        return self._state

    def _client(self) -> zkcoord.Client:
        return self._started_state().client

    def _submit(self, work: Callable[[Groups], _T]) -> CoordinatorResult[_T]:
        """Runs ``work`` after all that was submitted before: callers read their writes without waiting for them."""
        groups = self._started_state().groups
        return CoordinatorResult(self._executor.submit(work, groups), translated)

    def heartbeat(self) -> float:
        """Returns the seconds until the next call, for programs that beat in a loop. The session lives without it."""
        return self._settings.timeout

    def get_lock(self, name: bytes) -> Lock:
        return Lock(name, self._settings.path(LOCKS, name), self._client, self._held, self._settings.timeout)

    def get_groups(self) -> CoordinatorResult[list[bytes]]:
        return self._submit(Groups.names)

    def create_group(self, group_id: bytes) -> CoordinatorResult[None]:
        return self._submit(lambda groups: groups.create(group_id))

    def delete_group(self, group_id: bytes) -> CoordinatorResult[None]:
        return self._submit(lambda groups: groups.delete(group_id))

    def join_group(
        self, group_id: bytes, capabilities: Capabilities | None = None
    ) -> CoordinatorResult[None]:
        data = utils.dumps(capabilities)

        def join(groups: Groups) -> None:
            groups.join(group_id, data)
            self._joined_groups.add(group_id)

        return self._submit(join)

    def leave_group(self, group_id: bytes) -> CoordinatorResult[None]:
        def leave(groups: Groups) -> None:
            self._joined_groups.discard(group_id)
            groups.leave(group_id)

        return self._submit(leave)

    def update_capabilities(self, group_id: bytes, capabilities: Capabilities) -> CoordinatorResult[None]:
        data = utils.dumps(capabilities)
        return self._submit(lambda groups: groups.update(group_id, data))

    def get_members(self, group_id: bytes) -> CoordinatorResult[set[bytes]]:
        return self._submit(lambda groups: set(groups.members(group_id)))

    def get_member_capabilities(
        self, group_id: bytes, member_id: bytes
    ) -> CoordinatorResult[Capabilities | None]:
        return self._submit(lambda groups: _capabilities(groups.data(group_id, member_id)))

    def get_members_with_capabilities(
        self, group_id: bytes
    ) -> CoordinatorResult[dict[bytes, Capabilities | None]]:
        return self._submit(
            lambda groups: {
                name: _capabilities(member.data) for name, member in groups.members(group_id).items()
            }
        )

    def get_member_info(self, group_id: bytes, member_id: bytes) -> CoordinatorResult[dict[str, Any]]:
        def describe(groups: Groups) -> dict[str, Any]:
            if (member := groups.members(group_id).get(text(member_id).encode())) is None:
                raise coordination.MemberNotJoined(group_id, member_id)
            created = utils.millis_to_datetime(1000 * member.since.timestamp())
            return {"capabilities": _capabilities(member.data), "created_at": created}

        return self._submit(describe)

    def get_leader(self, group_id: bytes) -> CoordinatorResult[Any]:
        def find(_: Groups) -> bytes | None:
            lock = self._client().mutex(self._settings.path(group_id, LEADER), scheme="kazoo")
            return next((first.identity.encode() for first in lock.inspect(self._settings.timeout)), None)

        return self._submit(find)

    def stand_down_group_leader(self, group_id: bytes) -> bool:
        return self._leader_lock(group_id).release()

    def run_elect_coordinator(self) -> None:
        for group_id, hooks in list(self._hooks_elected_leader.items()):
            lock = self._leader_lock(group_id)
            if not lock.is_still_owner():
                lock.release()  # a leadership that was lost
                if lock.acquire(blocking=False):
                    hooks.run(coordination.LeaderElected(group_id, self._member_id))

    def run_watchers(self, timeout: float | None = None) -> list[Any]:
        results = super().run_watchers(timeout)
        self.run_elect_coordinator()
        return results

    def _leader_lock(self, group_id: bytes) -> Lock:
        path = self._settings.path(group_id, LEADER)
        return self._leaders.setdefault(
            path, Lock(group_id, path, self._client, self._held, self._settings.timeout)
        )


def _capabilities(data: bytes) -> Capabilities | None:
    capabilities: Capabilities | None = utils.loads(data) if data else None
    return capabilities
