"""Tells the retention of a leader's logs how far the share groups of `retention.share.groups` have come.

Such a log keeps all its records, except while this module lifts the hold. Followers never lift it, and take
their leader's log start. Invariant (S10): the hold is lifted only up to a start offset that the group's coordinator has
just committed, and only while the claim of that write lasts.

If a segment is past its retention, the leader loads each group's state, and stores it again. Retention then deletes the
segments below the lowest start offset that was committed. No offset is remembered between two checks, so a restart, a
new leader, a deleted group and a recreated topic need no rules. A reset voids the claim, which restores the hold. The
loaded state has already been compared with the log's epochs, so records that replace lost ones are kept too.

In a tiered topic, the same limit applies to the retention of both tiers. Local retention ignores it, because share
groups read from the store.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.coordinators.shares.syncing import NOT_STORED, synced
from raftkafka.coordinators.shares.table import ShareTable
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, TimestampMs, TopicIdPartition
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.shares")

TIMEOUT_S: Final = 10.0
"""For loading the states, and again for storing them."""
GROUPS_LOGGED: Final = 5

_Starts = dict[SharePartition, int]
_Lifts = dict[tuple[TopicIdPartition, str], tuple[SharePartition, int]]
"""By partition and group, the share-partition whose write is committed, and the start offset in that write."""


def waits_for_groups(partition: Partition) -> bool:
    """Whether this replica's retention asks groups."""
    return bool(partition.log.config.holding_groups) and partition.is_leader


def due_on_disk(partitions: Iterable[Partition], now_ms: TimestampMs) -> list[Partition]:
    """The logs without tiering in which only groups keep retention from deleting records. May pause."""
    return [
        each
        for each in sliced(partitions)
        if waits_for_groups(each) and not each.log.config.is_tiered and each.log.cleanup.is_past_retention(now_ms)
    ]


class Holds:
    """The holds of share groups on the partitions that this node leads."""

    def __init__(self, table: ShareTable) -> None:
        self._table = table

    @asynccontextmanager
    async def lifted(self, partitions: Sequence[Partition]) -> AsyncIterator[None]:
        """Within the block, retention may delete the finished records of these partitions.

        It costs a write for each group and partition, so the caller names only those with something to delete.
        """
        shares = await in_slices(self._opened, partitions)
        await _confirmed([each for each in shares if not each.stored.is_loaded])
        starts = await in_slices(_starts_to_store, shares)
        lifts: _Lifts = {}
        try:
            await in_slices(_lift, await _confirmed(starts), starts, lifts)
            yield
        finally:
            lifts.clear()

    def _opened(self, partitions: Sequence[Partition]) -> list[SharePartition]:
        """May pause."""
        shares = []
        for partition in sliced(partitions):
            with suppress(ApiError):  # this node no longer leads it
                groups = sliced(partition.log.config.holding_groups)
                shares += [self._table.open(GroupId(each), partition.topic_partition) for each in groups]
        return shares


def _starts_to_store(shares: Iterable[SharePartition]) -> _Starts:
    """The start offsets in memory. They only rise, so the next write of each state covers them. May pause."""
    starts = {}
    for share in sliced(shares):
        if (deliveries := share.ready()) is None:
            continue
        starts[share] = deliveries.start_offset
        # With a leader's epoch, a reset beyond the log's end would look like lost records to the next leader.
        if deliveries.next_offset <= share.partition.log.log_end_offset:
            share.stored.demand_write()
    return starts


async def _confirmed(shares: Iterable[SharePartition]) -> list[SharePartition]:
    """Those whose exchange with the coordinator succeeds in time."""
    outcomes = await synced(shares, TIMEOUT_S)
    runner.progressed()
    if silent := sorted({share.group_id for share, code in outcomes.items() if code is NOT_STORED}):
        _log.warning(
            "retention waits for share groups whose coordinator does not respond: %s", some(silent, GROUPS_LOGGED)
        )
    return [share for share, code in outcomes.items() if code is ErrorCode.NONE]


def _lift(confirmed: Iterable[SharePartition], starts: _Starts, lifts: _Lifts) -> None:
    """Let the logs see these start offsets for as long as `lifts` has them. May pause."""
    for share in sliced(confirmed):
        key = share.partition.topic_partition
        lifts[key, share.group_id] = share, starts[share]
        share.partition.log.cleanup.finished_below = partial(_finished_below, lifts, key)


def _finished_below(lifts: _Lifts, key: TopicIdPartition, group_id: str) -> int:
    """A reset or a new leader closes the share-partition, so its start offset stops counting at once."""
    share, start = lifts.get((key, group_id), (None, 0))
    return start if share is not None and share.stored.is_open() else 0
