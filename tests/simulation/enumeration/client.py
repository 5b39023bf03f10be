"""A client that sends one request at a time, retries it until a deadline, and keeps the ledger."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Final

from raftkafka.client.connection.connection import Connection
from raftkafka.model.api import Request
from raftkafka.model.api.cluster import Metadata, TopicMetadata
from raftkafka.model.api.delete_records import DeleteRecords, DeleteRecordsPartition
from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartition
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.model.api.offsets import ListOffsets, ListOffsetsPartition
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.topics import CreateTopics, DeleteTopics, NewTopic, TopicToDelete
from raftkafka.model.api.transactions import EndTxn
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, set_attributes
from tests.simulation.enumeration.ledger import Ledger, Presence, Sent, Topic, ViolationError
from tests.simulation.world import World

PATIENCE_S: Final = 20.0
TIMEOUT_MS: Final = 1_000
TRANSACTIONAL_ID: Final = "writer"
VALUE_BYTES: Final = 350
"""Two such records fill a segment of the smallest size."""


class UnavailableError(Exception):
    """A request has failed, or a condition has stayed false, until the deadline."""


class NotYetError(RaftKafkaError):
    """An attempt has found a state that should pass."""


@dataclass
class Producer:
    """An idempotent or transactional producer of one topic."""

    producer_id: int
    epoch: int
    transactional_id: str | None
    sequence: int = 0
    uncommitted: list[Sent] = field(default_factory=list)


def accepted(row: Any, *harmless: ErrorCode) -> Any:
    """Return a response or one of its rows, or raise its error."""
    if row.error_code not in (ErrorCode.NONE, *harmless):
        raise ApiError(row.error_code, row.error_code.name)
    return row


class Client:
    def __init__(self, world: World, ledger: Ledger) -> None:
        self.world, self.ledger = world, ledger
        self.patience_s = PATIENCE_S
        self.leaders: dict[str, int] = {}
        self._connections: dict[int, Connection] = {}
        self._failures = 0

    # Requests

    async def ask(self, request: Request, node_id: int | None = None) -> Any:
        """One attempt. Without `node_id`, each failure leads to another node, but not to node 1, which may lag."""
        if node_id is None:
            running = [each.node_id for each in self.world.nodes.values() if each.is_up and each.node_id > 1] or [1]
            node_id = running[-1 - self._failures % len(running)]
        connection = self._connections.pop(node_id, None)
        if connection is None or connection.closed:
            host = self.world.nodes[node_id].host
            connection = await Connection.open(host, 9092, client_id="enumeration", connect_timeout_s=1.0)
        try:
            response = await connection.request(request, timeout_s=1.5 * TIMEOUT_MS / 1000)
        except RaftKafkaError, asyncio.CancelledError:
            connection.abort()
            raise
        self._connections[node_id] = connection
        return response

    async def retry[T](self, attempt: Callable[[], Awaitable[T]]) -> T:
        """Raises UnavailableError."""
        deadline, pause_s = self.world.loop.now + self.patience_s, 0.05
        while True:
            try:
                return await attempt()
            except RaftKafkaError as error:
                self.world.tell(f"the client meets {error!r}")
                self._failures += 1
                self.leaders.clear()
                if self.world.loop.now >= deadline or not any(each.is_up for each in self.world.nodes.values()):
                    raise UnavailableError(str(error)) from error
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, 2.0)

    async def describe(self, node_id: int | None = None) -> dict[str, TopicMetadata]:
        return {each.name: each for each in (await self.ask(Metadata(), node_id)).topics}

    async def _at_leader(self, topic: Topic, request: Request, *harmless: ErrorCode) -> Any:
        async def attempt() -> Any:
            if topic.name not in self.leaders:
                described = (await self.describe()).get(topic.name)
                if described is None or accepted(described).partitions[0].leader_id < 0:
                    raise NotYetError(f"{topic.name} has no leader")
                self.leaders[topic.name] = described.partitions[0].leader_id
            return accepted((await self.ask(request, self.leaders[topic.name])).partitions[0], *harmless)

        return await self.retry(attempt)

    async def _at_coordinator(self, request: Request) -> Any:
        async def attempt() -> Any:
            found = await self.ask(FindCoordinator(key_type=1, coordinator_keys=(TRANSACTIONAL_ID,)))
            return accepted(await self.ask(request, accepted(found.coordinators[0]).node_id))

        return await self.retry(attempt)

    async def at_any_node(self, request: Request) -> Any:
        async def attempt() -> Any:
            return accepted(await self.ask(request))

        return await self.retry(attempt)

    # Topics

    async def create(self, name: str, configs: dict[str, str] | None = None) -> Topic:
        """Every node gets a replica, and the first one leads."""
        configs = configs or {}
        topic = self.ledger.topics[name] = Topic(name, is_compacted=configs.get("cleanup.policy") == "compact")
        new = NewTopic(name=name, assignments=((0, tuple(self.world.nodes)),), configs=tuple(configs.items()))

        async def attempt() -> Any:
            return accepted((await self.ask(CreateTopics(topics=(new,), timeout_ms=TIMEOUT_MS))).topics[0])

        topic.topic_id = (await self.retry(attempt)).topic_id
        topic.presence = Presence.REQUIRED
        return topic

    async def delete(self, topic: Topic) -> None:
        request = DeleteTopics(topics=(TopicToDelete(topic_id=topic.topic_id),), timeout_ms=TIMEOUT_MS)

        async def attempt() -> None:
            accepted((await self.ask(request)).topics[0], ErrorCode.UNKNOWN_TOPIC_ID)

        topic.presence = Presence.POSSIBLE
        await self.retry(attempt)
        topic.presence = Presence.FORBIDDEN

    async def delete_records(self, topic: Topic, offset: int) -> None:
        row = DeleteRecordsPartition(topic_id=topic.topic_id, partition=0, offset=offset)
        topic.start_max = max(topic.start_max, offset)
        await self._at_leader(topic, DeleteRecords(partitions=(row,), timeout_ms=TIMEOUT_MS))
        topic.start_min = offset

    # Writes

    async def producer(self, *, is_transactional: bool = False) -> Producer:
        """A new transactional producer aborts the open transaction of its predecessor."""
        name = TRANSACTIONAL_ID if is_transactional else None
        self.ledger.has_transactions |= is_transactional
        request = InitProducerId(transactional_id=name, transaction_timeout_ms=600_000)
        given = await (self._at_coordinator(request) if is_transactional else self.at_any_node(request))
        return Producer(given.producer_id, given.producer_epoch, name)

    async def append(
        self,
        topic: Topic,
        producer: Producer,
        *,
        key: bytes | None = None,
        size: int = VALUE_BYTES,
        age_ms: int = 0,
        acks: int = -1,
    ) -> None:
        """Send one record. Only `acks` -1 promises anything."""
        self.ledger.records += 1
        label = b"<record %d>" % self.ledger.records
        sent = Sent(key or label, label.ljust(size, b"."), self.world.client_clock.now_ms() - age_ms)
        batch = encode_records(
            [(sent.key, sent.value, sent.timestamp_ms, ())],
            producer_id=producer.producer_id,
            producer_epoch=producer.epoch,
            base_sequence=producer.sequence,
        )
        producer.sequence += 1
        if producer.transactional_id:
            set_attributes(batch, 0, TRANSACTIONAL)
            sent.presence = Presence.FORBIDDEN
            producer.uncommitted.append(sent)
        topic.sent.append(sent)
        offset = await self.produce(topic, bytes(batch), producer.transactional_id, acks=acks)
        self.world.tell(f"{label.decode()} is acknowledged at offset {offset} of {topic.name}, with acks={acks}")
        if offset < topic.end:
            raise ViolationError("acknowledged records are lost", f"offset {offset} of {topic.name} is used again")
        if acks == -1:
            sent.offset = offset
            if not producer.transactional_id:
                sent.presence, sent.retry = Presence.REQUIRED, bytes(batch)

    async def produce(self, topic: Topic, batch: bytes, transactional_id: str | None = None, *, acks: int = -1) -> int:
        row = ProducePartition(topic_id=topic.topic_id, partition=0, records=memoryview(batch))
        request = Produce(acks=acks, timeout_ms=TIMEOUT_MS, partitions=(row,), transactional_id=transactional_id)
        return (await self._at_leader(topic, request)).base_offset

    async def end_transaction(self, producer: Producer, *, commits: bool) -> None:
        committed = producer.uncommitted if commits else []
        for sent in committed:
            sent.presence = Presence.POSSIBLE
        request = EndTxn(
            transactional_id=TRANSACTIONAL_ID,
            producer_id=producer.producer_id,
            producer_epoch=producer.epoch,
            committed=commits,
            transaction_version=2,
        )
        ended = await self._at_coordinator(request)
        for sent in committed:
            sent.presence = Presence.REQUIRED
        producer.epoch, producer.sequence, producer.uncommitted = ended.producer_epoch, 0, []

    # Reads

    async def offset_at(self, topic: Topic, timestamp: int) -> int:
        row = ListOffsetsPartition(topic_id=topic.topic_id, partition=0, timestamp=timestamp)
        return (await self._at_leader(topic, ListOffsets(partitions=(row,)))).offset

    async def fetch(self, topic: Topic, offset: int) -> Any:
        row = FetchPartition(topic_id=topic.topic_id, partition=0, fetch_offset=offset)
        request = Fetch(partitions=(row,), isolation_level=READ_COMMITTED, max_wait_ms=100)
        return await self._at_leader(topic, request, ErrorCode.OFFSET_OUT_OF_RANGE)
