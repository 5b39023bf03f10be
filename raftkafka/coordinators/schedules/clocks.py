"""The time by which records are due: the median of this node's clock and those of a few others.

Invariant (D7): in a cluster, no single clock can make a record due. Of two clocks, the slower one counts. Another
node's time is known only as of its response, so the error of a comparison can only make a record late.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, NamedTuple

from raftkafka.broker.inquiry import NoResponse, ask_node
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.api.schedules import DescribeSchedules
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.ports.clock import Clock
from raftkafka.ports.peer import Peers

ASKED_MAX: Final = 4
ASK_EVERY_S: Final = 0.5
TIMEOUT_S: Final = 1.0
VALID_S: Final = 5.0
"""An older answer no longer counts, because that clock may have been corrected."""


class Now(NamedTuple):
    """The lower and the upper median, in milliseconds since the epoch. They differ if the number of clocks is even."""

    earliest_ms: int
    latest_ms: int


class Clocks:
    """It asks the other nodes only while someone asks for the time."""

    def __init__(
        self, *, node_id: NodeId, store: MetadataStore, peers: Peers, clock: Clock, has_other_voters: Callable[[], bool]
    ) -> None:
        self._node_id = node_id
        self._store = store
        self._peers = peers
        self._clock = clock
        self._has_other_voters = has_other_voters
        self._loop_time = asyncio.get_running_loop().time
        self._answers: dict[NodeId, tuple[int, float]] = {}
        """The time that each node has told, and the loop's time when the answer came."""
        self._asked_at = -VALID_S
        self._asking = background.Single(TaskKind.CLOCK_COMPARISON, self._ask_all)

    async def now(self) -> Now:
        """Raises ApiError if the cluster has other nodes, and none of them answers."""
        is_alone = not self._has_other_voters() and self._store.image.active() <= {self._node_id}
        if not is_alone and not self._others():
            await asyncio.wait([self._asking.start()])
            if not self._others():
                raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "no other node answers to confirm this node's clock")
        elif not is_alone and self._loop_time() - self._asked_at >= ASK_EVERY_S:
            self._asking.start()
        return self.estimate()

    def estimate(self) -> Now:
        """As `now`, but without waiting, and so perhaps by this node's clock alone. It is only for reports."""
        times_ms = sorted([self._clock.now_ms(), *self._others()])
        return Now(times_ms[(len(times_ms) - 1) // 2], times_ms[len(times_ms) // 2])

    def stop(self) -> None:
        self._asking.cancel()

    def _others(self) -> list[int]:
        now = self._loop_time()
        return [told_ms + int((now - at) * 1000) for told_ms, at in self._answers.values() if now - at < VALID_S]

    async def _ask_all(self) -> None:
        self._asked_at = self._loop_time()
        image = self._store.image
        others = sorted(image.brokers.keys() - {self._node_id}, key=lambda each: (not image.is_active(each), each))
        await asyncio.gather(*map(self._ask, others[:ASKED_MAX]))

    async def _ask(self, node_id: NodeId) -> None:
        response = await ask_node(self._peers, node_id, DescribeSchedules(), timeout_s=TIMEOUT_S, purpose="clocks")
        if not isinstance(response, NoResponse):
            self._answers[node_id] = response.now_ms, self._loop_time()
