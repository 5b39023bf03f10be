"""Producers and committers. They send raw requests, and note in the model what is acknowledged."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any, Final

from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.transactions import AddOffsetsToTxn, AddPartitionsToTxn, EndTxn, TxnOffsetCommit, TxnTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, set_attributes
from tests.simulation.weeks.model import Kept, Written
from tests.simulation.weeks.site import Site

KEY_TYPE_TRANSACTION: Final = 1
TIMEOUT_MS: Final = 900_000
"""A transaction times out only when the calendar moves."""


def checked(answer: Any) -> Any:
    if answer.error_code is not ErrorCode.NONE:
        raise ApiError(answer.error_code)
    return answer


def _first_row(answer: Any) -> Any:
    return answer.topics[0].partitions[0]


def _offset_rows(topic: str, offset: int, metadata: str = "") -> tuple[OffsetCommitTopic, ...]:
    row = OffsetCommitPartition(partition=0, committed_offset=offset, committed_metadata=metadata)
    return (OffsetCommitTopic(name=topic, partitions=(row,)),)


async def commit_offset(site: Site, group: str, topic: str, *, padding: int = 0) -> None:
    offset, now_ms = next(site.numbers), site.calendar.now_ms()
    request = OffsetCommit(group_id=group, topics=_offset_rows(topic, offset, "." * padding))

    async def send() -> None:
        checked(_first_row(await site.at_coordinator(group, KEY_TYPE_GROUP, request)))

    await site.insist(request, send)
    site.model.offsets[group, topic] = Kept(offset, now_ms)
    site.did("offsets committed", f"{group} {topic} {offset}")


class Producer:
    """It is idempotent once `init` has been called."""

    name: str | None = None

    def __init__(self, site: Site) -> None:
        self.site = site
        self.used_ms = 0
        self._id, self._epoch = -1, -1
        self._sequences: Counter[object] = Counter()

    async def init(self) -> None:
        site, request = self.site, InitProducerId(transactional_id=self.name, transaction_timeout_ms=TIMEOUT_MS)

        async def send() -> Any:
            if self.name is None:
                return checked(await site.links.ask(site.random.choice(site.present).node_id, request))
            return checked(await site.at_coordinator(self.name, KEY_TYPE_TRANSACTION, request))

        self._take(await site.insist(request, send))
        site.did("producers started", f"{self.name} {self._id}")

    def _take(self, answer: Any) -> None:
        self._id, self._epoch = answer.producer_id, answer.producer_epoch
        self._sequences.clear()

    async def write(self, topic: str, key: bytes, *, deletes: bool = False, padding: int = 0) -> None:
        self.site.model.committed[topic].append(await self._append(topic, key, deletes, padding))

    async def _append(self, topic: str, key: bytes, deletes: bool, padding: int) -> Written:
        site, topic_id = self.site, self.site.topic(topic).topic_id
        value = None if deletes else b"%06d" % next(site.numbers) + b"." * padding
        now_ms = self.used_ms = site.calendar.now_ms()
        batch = encode_records(
            [(key, value, now_ms, ())],
            producer_id=self._id,
            producer_epoch=self._epoch,
            base_sequence=self._sequences[topic_id] if self._id >= 0 else -1,
        )
        if self.name is not None:
            set_attributes(batch, 0, TRANSACTIONAL)

        async def send() -> Any:
            row = ProducePartition(topic_id=topic_id, partition=0, records=memoryview(bytearray(batch)))
            request = Produce(acks=-1, timeout_ms=1_000, partitions=(row,), transactional_id=self.name)
            return checked((await site.links.ask(site.leader(topic), request)).partitions[0])

        row = await site.insist(f"a write of producer {self._id} to {topic}", send)
        self._sequences[topic_id] += 1
        written = Written(topic, row.base_offset, key, value, now_ms)
        site.did("tombstones" if deletes else "records", f"{topic}@{written.offset} {key!r} {value!r:.9} by {self._id}")
        return written


class Transactor(Producer):
    """With `version` 2, leaders add the partitions, and each transaction has its own epoch."""

    name: str

    def __init__(self, site: Site, name: str, version: int) -> None:
        super().__init__(site)
        self.name, self._version = name, version
        self._records: list[Written] = []
        self._offsets: dict[tuple[str, str], Kept] = {}

    def _producer(self) -> dict[str, Any]:
        return {"transactional_id": self.name, "producer_id": self._id, "producer_epoch": self._epoch}

    async def _ask(self, request: Any, row_of: Callable[[Any], Any] = lambda answer: answer, group: str = "") -> Any:
        key = (group, KEY_TYPE_GROUP) if group else (self.name, KEY_TYPE_TRANSACTION)

        async def send() -> Any:
            return checked(row_of(await self.site.at_coordinator(*key, request)))

        return await self.site.insist(request, send)

    async def write(self, topic: str, key: bytes, *, deletes: bool = False, padding: int = 0) -> None:
        if self._version < 2 and all(each.topic != topic for each in self._records):
            topics = (TxnTopic(name=topic, partitions=(0,)),)
            await self._ask(AddPartitionsToTxn(**self._producer(), topics=topics), _first_row)
        self._records.append(await self._append(topic, key, deletes, padding))

    async def send_offset(self, group: str, topic: str) -> None:
        offset, now_ms = next(self.site.numbers), self.site.calendar.now_ms()
        if self._version < 2:
            await self._ask(AddOffsetsToTxn(**self._producer(), group_id=group))
        rows = _offset_rows(topic, offset)
        request = TxnOffsetCommit(**self._producer(), group_id=group, topics=rows, transaction_version=self._version)
        await self._ask(request, _first_row, group)
        self._offsets[group, topic] = Kept(offset, now_ms)
        self.site.did("offsets in transactions", f"{group} {topic} {offset}")

    def forget_topic(self, topic: str) -> None:
        """The topic is deleted during the transaction."""
        self.site.model.outdated_offsets |= {kept.value for key, kept in self._offsets.items() if key[1] == topic}
        self._offsets = {key: kept for key, kept in self._offsets.items() if key[1] != topic}
        self._records = [each for each in self._records if each.topic != topic]

    async def end(self, *, commits: bool) -> None:
        now_ms = self.site.calendar.now_ms()
        answer = await self._ask(EndTxn(**self._producer(), committed=commits, transaction_version=self._version))
        self._note_end(now_ms, commits=commits)
        if self._version >= 2:
            self._take(answer)

    def abandon(self) -> None:
        """The transaction times out when the calendar next moves."""
        self._note_end(self.site.calendar.now_ms(), commits=False)
        self.site.did("transactions left open")
        self.used_ms = 0

    def _note_end(self, now_ms: int, *, commits: bool) -> None:
        model = self.site.model
        if commits:
            for each in self._records:
                model.committed[each.topic].append(each)
            model.offsets |= self._offsets
        else:
            model.aborted |= {each.value for each in self._records if each.value is not None}
        model.transactions[self.name] = Kept((self._id, "CompleteCommit" if commits else "CompleteAbort"), now_ms)
        self._records, self._offsets = [], {}
        self.site.did("transactions committed" if commits else "transactions aborted", self.name)
