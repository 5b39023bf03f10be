"""DescribeSharePartitions, at the leader and as other nodes ask it.

Describing a share-partition with its records loads it and checks its claim. So a coordinator also uses the request to
tell a leader of a reset, and to make a leader look after unfinished records (`reminders.py`).
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.shares.spans import State
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.coordinators.shares.syncing import synced
from raftkafka.coordinators.shares.table import ShareTable
from raftkafka.coordinators.shares.waits import age_ms, measure
from raftkafka.model.api.share_state import (
    DescribedSharePartition,
    DescribeSharePartitions,
    DescribeSharePartitionsResponse,
    RecordState,
    SharePlace,
    UnfinishedRecords,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, GroupId, NodeId, Offset, TopicIdPartition
from raftkafka.model.slices import sliced_rows, sliced_sparsely
from raftkafka.ports.peer import Peers, PeerUnavailableError

TIMEOUT_S: Final = 2.0
MEASURE_S: Final = 1.0
RANGES_MAX: Final = 50_000
"""A response takes no further partition once it has this many ranges."""
ROWS_MAX: Final = 500
"""Of one request to another node."""
PURPOSE: Final = "share descriptions"

_SHOWN: Final = {
    State.AVAILABLE: RecordState.AVAILABLE,
    State.BLOCKED: RecordState.AVAILABLE,
    State.WAITING: RecordState.AVAILABLE,
    State.ACQUIRED: RecordState.ACQUIRED,
    State.REJECTED: RecordState.ARCHIVING,
    State.EXHAUSTED: RecordState.ARCHIVING,
}


class ShareDescriptions:
    def __init__(self, *, node_id: NodeId, store: MetadataStore, peers: Peers, table: ShareTable) -> None:
        self._node_id = node_id
        self._store = store
        self._peers = peers
        self._table = table

    async def describe(self, request: DescribeSharePartitions) -> DescribeSharePartitionsResponse:
        keys = [TopicIdPartition(each.topic_id, each.partition) for each in request.partitions]
        shares: dict[TopicIdPartition, tuple[SharePartition, ErrorCode]] = {}
        left = keys if request.include_records else []
        for _ in range(2):  # the first exchange may find that the state in memory is void
            opened = await in_slices(self._opened, request.group_id, left)
            outcomes = await synced(opened, TIMEOUT_S)
            shares |= {share.partition.topic_partition: (share, code) for share, code in outcomes.items()}
            left = [each.partition.topic_partition for each in opened if each.stored.is_loaded and each.stored.error]
        if request.include_account:
            await measure([share for share, _ in shares.values()], self._table.context.clock, within_s=MEASURE_S)
        rows = await in_slices(self._rows, keys, shares, request.include_account)
        return DescribeSharePartitionsResponse(partitions=rows)

    def _opened(self, group_id: GroupId, keys: list[TopicIdPartition]) -> list[SharePartition]:
        opened = []
        for key in sliced_rows(keys):
            try:
                opened.append(self._table.open(group_id, key))
            except ApiError:
                continue  # its row reports the error
        return opened

    def _rows(
        self,
        keys: list[TopicIdPartition],
        shares: dict[TopicIdPartition, tuple[SharePartition, ErrorCode]],
        include_account: bool,
    ) -> tuple[DescribedSharePartition, ...]:
        rows, ranges = [], 0
        for key in sliced_rows(keys):
            try:
                if ranges >= RANGES_MAX:
                    raise ApiError(ErrorCode.MESSAGE_TOO_LARGE)
                share, code = shares.get(key, (None, ErrorCode.NONE))
                row = self._row(key, share, code)
                rows.append(self._with_account(row, share) if include_account and share is not None else row)
                ranges += len(rows[-1].unfinished)
            except ApiError as error:
                rows.append(DescribedSharePartition(topic_id=key[0], partition=key[1], error_code=error.code))
        return tuple(rows)

    def _row(self, key: TopicIdPartition, share: SharePartition | None, code: ErrorCode) -> DescribedSharePartition:
        partition = self._table.led(key)
        if partition.leader is None or not partition.leader.hw_serves_consumers():
            raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE)
        if code := code or (ErrorCode.NONE if share is None else share.stored.error):
            raise ApiError(code)
        row = DescribedSharePartition(
            topic_id=key.topic_id,
            partition=key.partition,
            log_start_offset=partition.earliest_offset,
            end_offset=partition.high_watermark,
        )
        if share is None or (deliveries := share.ready()) is None:
            return row
        now_s = self._table.context.now_s()
        spans = [(s.first, s.last, s.state, s.deliveries, s.holder, s.due_s) for s in deliveries.spans]
        row = replace(
            row,
            next_offset=Offset(deliveries.next_offset),
            is_full=deliveries.room(share.settings) <= 0,
            obstacle=share.obstacle,
        )
        unfinished = [
            UnfinishedRecords(
                first_offset=Offset(first),
                last_offset=Offset(last),
                state=_SHOWN[state],
                delivery_count=count,
                member_id=holder,
                due_in_ms=max(1, round((due_s - now_s) * 1000)) if due_s else 0,
            )
            for first, last, state, count, holder, due_s in sliced_sparsely(spans)
        ]
        return replace(row, unfinished=tuple(unfinished))

    def _with_account(self, row: DescribedSharePartition, share: SharePartition) -> DescribedSharePartition:
        if (deliveries := share.stored.deliveries) is None:
            return row
        now_ms = self._table.context.clock.now_ms()
        given_up, expired, last_ms = deliveries.losses_at(now_ms)
        return replace(row, given_up=given_up, expired=expired, last_loss_ms=last_ms, waiting_ms=age_ms(share, now_ms))

    async def ask_leaders(
        self, group_id: GroupId, keys: Sequence[TopicIdPartition], *, include_records: bool
    ) -> dict[TopicIdPartition, DescribedSharePartition]:
        """The result lacks the partitions whose leaders do not respond."""
        found: dict[TopicIdPartition, DescribedSharePartition] = {}

        async def ask(leader: NodeId, places: list[SharePlace]) -> None:
            for at in range(0, len(places), ROWS_MAX):
                some = tuple(places[at : at + ROWS_MAX])
                request = DescribeSharePartitions(group_id=group_id, partitions=some, include_records=include_records)
                try:
                    if leader == self._node_id:
                        response = await self.describe(request)
                    else:
                        response = await self._peers.request(
                            leader, request, timeout_s=2 * TIMEOUT_S + 1, purpose=PURPOSE
                        )
                except PeerUnavailableError, ApiError:
                    return
                found.update({TopicIdPartition(each.topic_id, each.partition): each for each in response.partitions})

        leaders = await in_slices(self._by_leader, keys)
        await asyncio.gather(*[ask(*each) for each in leaders.items()])
        return found

    def _by_leader(self, keys: Sequence[TopicIdPartition]) -> dict[NodeId, list[SharePlace]]:
        leaders: dict[NodeId, list[SharePlace]] = {}
        for key in sliced_rows(keys):
            if (state := self._store.image.partition(key)) is not None and state.leader != NO_NODE:
                leaders.setdefault(state.leader, []).append(SharePlace(topic_id=key.topic_id, partition=key.partition))
        return leaders
