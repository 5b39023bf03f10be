"""Carries the states of share-partitions between this leader and the coordinators of their groups.

The rows of one loop iteration travel together. Invariant: every row gets exactly one result. A slow
coordinator is waited for, because a row that is sent again needs a new write. See docs/design/share-groups.md.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from functools import partial
from typing import Final, Protocol

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.leader_watch import Leaderships, LeaderWatch
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.rules.shares.timeouts import WRITE_TIMEOUT_S
from raftkafka.model.api import share_state
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, LeaderEpoch, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.peer import Peers, PeerUnavailableError

PURPOSE: Final = "shares"
ROWS_MAX: Final = 200
BYTES_MAX: Final = 256 << 10
"""A request takes no further row once its snapshots have this size."""
RETRY_S: Final = 0.05

_UNAVAILABLE: Final = share_state.ShareStateResult(error_code=ErrorCode.COORDINATOR_NOT_AVAILABLE)


class Sender(Protocol):
    """A share-partition."""

    def next_row(self) -> share_state.ShareStateRow | None:
        """Called when the row is about to leave, so that it covers the latest changes."""
        ...

    def on_result(self, row: share_state.ShareStateRow, result: share_state.ShareStateResult) -> bool:
        """Returns whether the row has failed and must be sent again."""
        ...

    def close(self, error: ErrorCode) -> None: ...


_Sent = list[tuple[Sender, share_state.ShareStateRow]]


class StateLink:
    def __init__(self, *, node_id: NodeId, store: MetadataStore, groups: GroupCoordinator, peers: Peers) -> None:
        self._node_id = node_id
        self._store = store
        self._groups = groups
        self._peers = peers
        self._watch = LeaderWatch(store)
        self._loop = asyncio.get_running_loop()
        self._queued: list[Sender] = []
        self._tasks = background.Tasks()
        self._is_stopped = False

    def send(self, sender: Sender) -> None:
        if not self._queued:
            self._loop.call_soon(self._step, self._flush)
        self._queued.append(sender)

    def stop(self) -> None:
        self._is_stopped = True
        self._tasks.cancel()

    def _step(self, work: Callable[[], None]) -> None:
        if not self._is_stopped:
            in_slices(work).add_done_callback(asyncio.Future.result)  # so that a bug reaches the loop's handler

    def _flush(self) -> None:
        queued, self._queued = self._queued, []
        requests: dict[NodeId, _Sent] = {}
        sizes: dict[NodeId, int] = {}
        shards: dict[NodeId, dict[TopicIdPartition, LeaderEpoch]] = {}
        for sender in sliced(queued):
            if (row := _alone(sender, sender.next_row)) is None:
                continue
            key = self._groups.topic.partition_of(row.group_id)
            state = None if key is None else self._store.image.partition(key)
            node_id = NO_NODE if state is None else state.leader
            epochs = shards.setdefault(node_id, {})
            if key is not None and state is not None:
                epochs.setdefault(key, state.leader_epoch)
            (sent := requests.setdefault(node_id, [])).append((sender, row))
            sizes[node_id] = sizes.get(node_id, 0) + len(row.snapshot) + len(row.group_id)
            if len(sent) >= ROWS_MAX or sizes[node_id] >= BYTES_MAX:
                del sizes[node_id]
                self._begin_exchange(node_id, shards.pop(node_id), requests.pop(node_id))
        for node_id, sent in requests.items():
            self._begin_exchange(node_id, shards[node_id], sent)

    def _begin_exchange(self, node_id: NodeId, shards: Leaderships, sent: _Sent) -> None:
        unsettled = dict(sent)
        self._tasks.start(
            TaskKind.SHARE_STATES,
            partial(self._exchange, node_id, shards, sent, unsettled),
            on_failure=lambda _: self._loop.call_later(RETRY_S, self._send_all, unsettled),
        )

    def _send_all(self, senders: Iterable[Sender]) -> None:
        for sender in senders:
            self.send(sender)

    async def _exchange(
        self, node_id: NodeId, shards: Leaderships, sent: _Sent, unsettled: dict[Sender, share_state.ShareStateRow]
    ) -> None:
        """Senders leave `unsettled` once they have their result. The others are sent again, also after a failure."""
        request = share_state.ExchangeShareState(broker_id=self._node_id, rows=tuple([row for _, row in sent]))
        results: tuple[share_state.ShareStateResult, ...] = ()
        try:
            if node_id == self._node_id:
                results = (await self._groups.exchange_share_state(request)).results
            elif node_id != NO_NODE:
                response = self._peers.request(node_id, request, timeout_s=WRITE_TIMEOUT_S, purpose=PURPOSE)
                results = (await self._watch.during(shards, response)).results
            elif not self._groups.topic.exists:
                results = (share_state.ShareStateResult(error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),) * len(sent)
        except PeerUnavailableError, ApiError:
            pass
        if len(results) != len(sent):
            results = (_UNAVAILABLE,) * len(sent)

        def settle() -> None:
            for (sender, row), result in sliced(zip(sent, results, strict=True)):
                if not _alone(sender, partial(sender.on_result, row, result)):
                    del unsettled[sender]

        await in_slices(settle)
        if unsettled:
            await runner.pause(RETRY_S)
            self._send_all(unsettled)


def _alone[T](sender: Sender, step: Callable[[], T]) -> T | None:
    """A share-partition whose step fails is closed, and the next fetch loads its stored state."""
    try:
        return step()
    except Exception as error:  # noqa: BLE001 - the other share-partitions continue
        background.report(TaskKind.SHARE_STATES, error)
        sender.close(ErrorCode.UNKNOWN_SERVER_ERROR)
        return None
