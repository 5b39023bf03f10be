"""A member's share session on one broker. It sends raw requests, and writes each into the history."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from random import Random
from typing import Any, Final

from raftkafka.model.api.share_fetch import (
    CLOSE_EPOCH,
    OPEN_EPOCH,
    RECORD_LIMIT,
    AcknowledgementBatch,
    AcknowledgeType,
    ShareAcknowledge,
    ShareFetch,
    ShareFetchPartitionResponse,
    SharePartitionRow,
)
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import MemberId
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_records
from tests.simulation.shares.history import Acknowledged, Call, Delivered, Session
from tests.simulation.shares.queue import GROUP, Queue

E = ErrorCode
Acknowledgements = Mapping[int, dict[int, AcknowledgeType]]
"""By partition and offset."""

_SESSION_ERRORS: Final = (E.SHARE_SESSION_NOT_FOUND, E.INVALID_SHARE_SESSION_EPOCH, E.COORDINATOR_NOT_AVAILABLE)
_PARTITION_ERRORS: Final = (
    E.NOT_LEADER_OR_FOLLOWER,
    E.UNKNOWN_TOPIC_ID,
    E.UNKNOWN_TOPIC_OR_PARTITION,
    E.KAFKA_STORAGE_ERROR,
    E.COORDINATOR_NOT_AVAILABLE,
)
_ACKNOWLEDGE_ERRORS: Final = (*_PARTITION_ERRORS, E.INVALID_RECORD_STATE, E.INVALID_REQUEST)


class ShareSession:
    """`has_failed`: the last request has met an error, after which a client would refresh its metadata."""

    def __init__(self, queue: Queue, random: Random, *, member_id: MemberId, node_id: int, kafka: bool) -> None:
        self.has_failed = False
        self._queue = queue
        self._random = random
        self._links = queue.links(random, kafka=kafka)
        self._node_id = node_id
        self._member_id = member_id
        self._session = Session(member=member_id, host=f"node{node_id}")
        self._epoch = OPEN_EPOCH
        self._partitions: frozenset[int] = frozenset()

    @property
    def is_open(self) -> bool:
        return self._epoch != OPEN_EPOCH

    def disconnect(self) -> None:
        self._links.close()
        self._epoch = OPEN_EPOCH

    async def fetch(self, wanted: frozenset[int], acks: Acknowledgements, **limits: Any) -> list[Delivered]:
        """`limits` are fields of the request. Only an open session takes acknowledgements."""
        if not self.is_open:
            self._session, self._partitions = replace(self._session), frozenset()
        request = ShareFetch(
            group_id=GROUP,
            member_id=self._member_id,
            session_epoch=self._epoch,
            partitions=self._rows(acks, wanted - self._partitions),
            forgotten=self._rows({}, self._partitions.union(acks) - wanted),
            **limits,
        )
        self._partitions = wanted
        return await self._send(request, acks, wanted if request.max_records else frozenset())

    async def acknowledge(self, acks: Acknowledgements, *, closes: bool = False) -> None:
        renews = any(AcknowledgeType.RENEW in each.values() for each in acks.values())
        if renews and not closes and self._random.random() < 0.5:
            nothing = dict.fromkeys(("max_wait_ms", "min_bytes", "max_bytes", "max_records"), 0)
            await self.fetch(self._partitions, acks, is_renew_ack=True, **nothing)
            return
        request = ShareAcknowledge(
            group_id=GROUP,
            member_id=self._member_id,
            session_epoch=CLOSE_EPOCH if closes else self._epoch,
            is_renew_ack=renews,
            partitions=self._rows(acks, frozenset()),
        )
        await self._send(request, acks, frozenset())

    def _rows(self, acks: Acknowledgements, others: frozenset[int]) -> tuple[SharePartitionRow, ...]:
        topic_id = self._queue.topic.topic_id
        return tuple(
            SharePartitionRow(topic_id=topic_id, partition=each, acknowledgements=_batches(acks.get(each, {})))
            for each in sorted(others.union(acks))
        )

    async def _send(
        self, request: ShareFetch | ShareAcknowledge, acks: Acknowledgements, partitions: frozenset[int]
    ) -> list[Delivered]:
        queue, history = self._queue, self._queue.history
        call = Call(session=self._session, partitions=partitions, sent_at=queue.now)
        noted = {each: Acknowledged(call=call, partition=each, types=types) for each, types in acks.items()}
        history.calls.append(call)
        history.acknowledged += noted.values()
        self._tell(lambda: f"{type(request).__name__} {request.session_epoch} of {sorted(partitions)} {text_of(acks)}")
        try:
            response = await self._links.ask(self._node_id, request, timeout_s=self._random.choice([1.0, 2.5]))
        except RaftKafkaError as error:
            self._tell(lambda error=error: f"no response: {error}")
            queue.actions["requests without a response"] += 1
            self._epoch, self.has_failed = OPEN_EPOCH, True
            return []
        call.at = queue.now
        if response.error_code is not E.NONE:
            self._expect(response.error_code, _SESSION_ERRORS)
            for each in noted.values():
                each.code = response.error_code
            self._epoch = OPEN_EPOCH
            return []
        self.has_failed, delivered = False, []
        for row in response.partitions:
            is_fetch = isinstance(row, ShareFetchPartitionResponse)
            if row.partition in noted:
                code = noted[row.partition].code = row.acknowledge_error_code if is_fetch else row.error_code
                self._expect(code, _ACKNOWLEDGE_ERRORS)
            if is_fetch:
                self._expect(row.error_code, _PARTITION_ERRORS)
                delivered += delivered_in(call, row)
        history.delivered += delivered
        self._tell(lambda: f"gets {' '.join(map(str, delivered))}")
        if any(each.code is None for each in noted.values()):
            history.unexpected.append(f"{self._member_id} at {queue.now - 1_000:.4f}: a partition has no verdict")
        if (
            isinstance(request, ShareFetch)
            and request.acquire_mode == RECORD_LIMIT
            and len(delivered) > request.max_records
        ):
            history.unbounded.append(f"{self._member_id} gets {len(delivered)} records for {request.max_records}")
        if request.session_epoch == CLOSE_EPOCH:
            self._epoch = OPEN_EPOCH
            return delivered
        self._session.alive_at = call.sent_at
        if queue.misbehaves(self._random, 0.02):
            # The client has given up on the response, and goes on with the old epoch. The history has the response.
            self._tell(lambda: "drops the response")
            queue.actions["responses dropped"] += 1
            await asyncio.sleep(self._random.uniform(0, 0.2))
            return []
        self._epoch += 1
        return delivered

    def _expect(self, code: ErrorCode, errors: tuple[ErrorCode, ...]) -> None:
        if code is not E.NONE:
            self._tell(lambda: f"is told {code.name}")
            self.has_failed = True
            if code not in errors:
                queue = self._queue
                queue.history.unexpected.append(f"{self._member_id} at {queue.now - 1_000:.4f}: {code.name}")

    def _tell(self, text: Any) -> None:
        """`text` is a function, because most runs keep no story."""
        if self._queue.world.readable:
            self._queue.tell(f"{self._member_id} at node{self._node_id}: {text()}")


def _batches(types: dict[int, AcknowledgeType]) -> tuple[AcknowledgementBatch, ...]:
    ranges: list[list[int]] = []
    for offset in sorted(types):
        if ranges and ranges[-1][-1] + 1 == offset:
            ranges[-1].append(offset)
        else:
            ranges.append([offset])
    batches = []
    for offsets in ranges:
        kinds = bytes([types[each] for each in offsets])
        kinds = kinds[:1] if len(set(kinds)) == 1 else kinds
        batches.append(AcknowledgementBatch(first_offset=offsets[0], last_offset=offsets[-1], acknowledge_types=kinds))
    return tuple(batches)


def delivered_in(call: Call, row: ShareFetchPartitionResponse) -> list[Delivered]:
    values = {
        record.offset: record.value
        for position, _ in iter_headers(row.records)
        for record in decode_records(row.records, position)
    }
    return [
        Delivered(call, row.partition, offset, each.delivery_count, values.get(offset), each.caution)
        for each in row.acquired
        for offset in range(each.first_offset, each.last_offset + 1)
    ]


def text_of(acks: Acknowledgements) -> str:
    return " ".join(f"{kind.name} {each}@{offset}" for each, types in acks.items() for offset, kind in types.items())
