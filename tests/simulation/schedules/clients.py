"""The writers of the schedule. They send raw requests, and never send a record twice."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import Any, Final

from raftkafka.client.connection.connection import Connection
from raftkafka.client.connection.login import Login
from raftkafka.model.api import Request
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.schedules import CancelScheduled
from raftkafka.model.api.transactions import EndTxn
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.schedules import DUE_HEADER
from raftkafka.record.build import encode_records
from raftkafka.record.header import GZIP, LZ4, NO_COMPRESSION, SNAPPY, TRANSACTIONAL, ZSTD, set_attributes
from tests.simulation.schedules.history import Cancellation, Fate, Sent
from tests.simulation.schedules.site import SCHEDULE, Site
from tests.simulation.transactions.client import Kind, Links
from tests.simulation.weeks.calendar import DAY_MS, HOUR_MS, WEEK_MS
from tests.simulation.weeks.clients import KEY_TYPE_TRANSACTION, TIMEOUT_MS, checked

LOGIN_PORT: Final = 9094
PASSWORD: Final = "a password of the simulated cluster"
TRUSTED, INTRUDER = "trusted", "intruder"
"""Both may write to the schedule, and only the first to the target."""
LARGE_BYTES: Final = 1_500
"""The target refuses such a value until the end of a run."""
DELAY_MAX_MS: Final = 5 * WEEK_MS

_DELAYS_MS: Final = (-HOUR_MS, 0, 300, 2_000, HOUR_MS, DAY_MS, 3 * DAY_MS, WEEK_MS, DELAY_MAX_MS)
_CODECS: Final = (NO_COMPRESSION, NO_COMPRESSION, NO_COMPRESSION, GZIP, SNAPPY, LZ4, ZSTD)
_MALFORMED: Final = (None, b"", b"tomorrow", b"1700000000", b"1700000000000000", b"-700000000000", b"0700000000000")
_NO_PRODUCER: Final = (-1, -1, -1)
_MAY_HAVE_CANCELLED: Final = (ErrorCode.REQUEST_TIMED_OUT, ErrorCode.UNKNOWN_SERVER_ERROR)


class Writer:
    """It is a super user, unless it logs in as `user`."""

    def __init__(self, site: Site, random: Random, *, user: str = "", is_kafka: bool = False) -> None:
        self.site, self.random, self._user = site, random, user
        self.links = Links(site.world, Kind(is_kafka, 2), random)

    def record(self, delay_ms: int, *, partition: int = 0, size: int = 8, fate: Fate = Fate.UNKNOWN) -> Sent:
        history, due_ms = self.site.history, self.site.calendar.now_ms() + delay_ms
        key, value = b"%d" % len(history.sent), self.random.randbytes(size)
        history.sent[key] = Sent(key=key, value=value, due_ms=due_ms, partition=partition, fate=fate)
        return history.sent[key]

    def some_records(self, partition: int, fate: Fate = Fate.UNKNOWN) -> list[Sent]:
        random = self.random
        sizes = [LARGE_BYTES] if random.random() < 0.05 else random.choices([8, 8, 300], k=random.choice([1, 2, 5]))
        delays_ms = [int(random.choice(_DELAYS_MS) * random.uniform(0.3, 1)) for _ in sizes]
        return [
            self.record(delay_ms, partition=partition, size=size, fate=fate)
            for delay_ms, size in zip(delays_ms, sizes, strict=True)
        ]

    async def write(
        self, records: Sequence[Sent], *, producer: tuple[int, int, int] = _NO_PRODUCER, name: str | None = None
    ) -> bool:
        """Send one batch. True if it is acknowledged. `producer` has the id, the epoch and the sequence."""
        site, index = self.site, records[0].partition
        topic = site.topic(SCHEDULE)
        assert topic is not None
        for each in records:
            each.schedule_id, each.is_dropped = topic.topic_id, topic.topic_id in site.history.emptied_schedules
        row = ProducePartition(topic_id=topic.topic_id, partition=index, records=self._batch(records, producer))
        try:
            answer = await self._ask(
                index, Produce(acks=-1, timeout_ms=1_000, partitions=(row,), transactional_id=name)
            )
            base_offset = checked(answer.partitions[0]).base_offset
        except RaftKafkaError as error:
            if isinstance(error, ApiError) and error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                site.did("writes refused for their ACLs")
            elif isinstance(error, ApiError) and error.code is ErrorCode.INVALID_RECORD:
                site.did("writes refused for their times")
            return False
        for offset, each in enumerate(records, base_offset):
            each.offset = offset
            if each.fate is Fate.UNKNOWN:
                each.fate = Fate.ACKNOWLEDGED
        site.did(
            f"writes of {self._user or 'super users'}", f"{[each.key for each in records]} at {index}@{base_offset}"
        )
        return True

    def _batch(self, records: Sequence[Sent], producer: tuple[int, int, int]) -> memoryview:
        headers = [[(DUE_HEADER, b"%d" % each.due_ms)] for each in records]
        if records[0].fate is Fate.MALFORMED:
            text = self.random.choice(_MALFORMED)
            self.random.choice(headers)[:] = [] if text is None else [(DUE_HEADER, text)]
        now_ms = self.site.calendar.now_ms()
        batch = encode_records(
            [(each.key, each.value, now_ms, tuple(own)) for each, own in zip(records, headers, strict=True)],
            producer_id=producer[0],
            producer_epoch=producer[1],
            base_sequence=producer[2],
            compression=(codec := self.random.choice(_CODECS)),
        )
        if producer != _NO_PRODUCER:
            set_attributes(batch, 0, TRANSACTIONAL | codec)
        return memoryview(batch)

    async def _ask(self, partition: int, request: Request) -> Any:
        """Raises RaftKafkaError."""
        if (leader := self.links.leader(partition, SCHEDULE)) < 0:
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE)
        if not self._user:
            return await self.links.ask(leader, request)
        login, host = Login(mechanism="PLAIN", user=self._user, password=PASSWORD), self.site.world.nodes[leader].host
        connection = await Connection.open(host, LOGIN_PORT, client_id=self._user, connect_timeout_s=1, login=login)
        try:
            return await connection.request(request, timeout_s=1.5)
        finally:
            connection.abort()

    async def cancel(self, sent: Sent) -> None:
        """One attempt, for a record that is written outside of a transaction."""
        site, before = self.site, sent.cancellation
        assert sent.schedule_id is not None
        assert sent.offset is not None
        sent.cancellation = Cancellation.UNKNOWN
        with suppress(RaftKafkaError):
            request = CancelScheduled(topic_id=sent.schedule_id, partition=sent.partition, offset=sent.offset)
            code = (await self._ask(sent.partition, request)).error_code
            if code is ErrorCode.NONE:
                sent.cancellation = Cancellation.CONFIRMED
                site.did("cancellations", sent.key)
            elif code not in _MAY_HAVE_CANCELLED:
                sent.cancellation = before
            if code is ErrorCode.OFFSET_OUT_OF_RANGE:
                sent.denied_ms = site.calendar.now_ms()
                site.did("cancellations too late", sent.key)


class Transaction:
    """One transaction of version 2, under an id of its own. Its methods raise RaftKafkaError."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self._name = f"shop-{writer.random.getrandbits(32)}"
        self._records: list[Sent] = []
        self._is_whole = True

    async def begin(self) -> None:
        given = await self._ask(InitProducerId(transactional_id=self._name, transaction_timeout_ms=TIMEOUT_MS))
        self._id, self._epoch = given.producer_id, given.producer_epoch

    async def write(self, records: list[Sent]) -> bool:
        sequence = sum(each.partition == records[0].partition for each in self._records)
        self._records += records
        self._is_whole &= await self._writer.write(records, producer=(self._id, self._epoch, sequence), name=self._name)
        return self._is_whole

    async def end(self, *, commits: bool) -> None:
        """It aborts if a write has failed."""
        commits = commits and self._is_whole
        producer = {"transactional_id": self._name, "producer_id": self._id, "producer_epoch": self._epoch}
        self._decide(Fate.UNKNOWN if commits else Fate.UNCOMMITTED)
        await self._ask(EndTxn(**producer, committed=commits, transaction_version=2))
        self._decide(Fate.ACKNOWLEDGED if commits else Fate.UNCOMMITTED)
        self._writer.site.did("transactions committed" if commits else "transactions aborted", self._name)

    def _decide(self, fate: Fate) -> None:
        for each in self._records:
            each.fate = fate

    async def _ask(self, request: Request) -> Any:
        links = self._writer.links
        if (coordinator := await links.coordinator(self._name, KEY_TYPE_TRANSACTION)) < 0:
            raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        return checked(await links.ask(coordinator, request))


async def until_written(writer: Writer, delay_ms: int, **named: Any) -> Sent:
    """Write new records until one is acknowledged, and return that."""
    while not await writer.write([sent := writer.record(delay_ms, **named)]):
        await asyncio.sleep(0.2)
    return sent
