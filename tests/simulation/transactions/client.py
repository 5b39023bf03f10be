"""A transactional client that sends raw requests like Kafka's clients, in either protocol and transaction version.

It does not use the shipped producer: the goal is to show that every request order a client may send is safe.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from random import Random
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from raftkafka.client.connection.connection import Connection
from raftkafka.client.connection.pool import Channel
from raftkafka.model.api import Request
from raftkafka.model.api.committed_offsets import OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.api.groups import KEY_TYPE_GROUP, FindCoordinator
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.transactions import AddOffsetsToTxn, AddPartitionsToTxn, EndTxn, TxnOffsetCommit, TxnTopic
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, set_attributes
from tests.simulation import kafka_protocol
from tests.simulation.transactions.history import Ended, Given, Outcome, Repeated, TxnHistory

if TYPE_CHECKING:
    from tests.simulation.world import World

E = ErrorCode
TOPIC: Final = "ledger"
PARTITIONS: Final = 3
TIMEOUT_MS: Final = 3_000
"""The transaction timeout."""
PATIENCE_S: Final = 6.0
"""A client that gets no answer for so long gives up."""
_FENCED: Final = frozenset({E.PRODUCER_FENCED, E.INVALID_PRODUCER_EPOCH, E.INVALID_PRODUCER_ID_MAPPING})
_ABORTABLE: Final = frozenset(
    {
        E.TRANSACTION_ABORTABLE,
        E.INVALID_TXN_STATE,
        E.OUT_OF_ORDER_SEQUENCE_NUMBER,
        E.UNKNOWN_PRODUCER_ID,
        E.POLICY_VIOLATION,
    }
)


class Kind(NamedTuple):
    """`kafka`: use Kafka's protocol. `version` 2: leaders add partitions, and each transaction has its own epoch."""

    kafka: bool
    version: int


class FencedError(Exception):
    """Another client has taken the transactional id over."""


class AbortableError(Exception):
    """The transaction cannot be committed."""


class GaveUpError(Exception):
    """No answer for too long."""


class Links:
    """Node connections. As in Kafka's clients, an unanswered request closes its connection but may still run."""

    def __init__(self, world: World, kind: Kind, random: Random) -> None:
        self.world = world
        self.random = random
        self._open: dict[int, Channel] = {}
        self._connect: Callable[[str, int], Awaitable[Channel]]
        if kind.kafka:
            self._connect = kafka_protocol.connect(before_version_2=kind.version < 2)
        else:
            self._connect = lambda host, port: Connection.open(host, port, client_id="txn", connect_timeout_s=1.0)

    async def ask(self, node_id: int, request: Request, *, timeout_s: float = 1.5) -> Any:
        """Raises RaftKafkaError if there is no response."""
        channel = self._open.get(node_id)
        if channel is None or channel.closed:
            channel = self._open[node_id] = await self._connect(self.world.nodes[node_id].host, 9092)
        try:
            return await channel.request(request, timeout_s=timeout_s)
        except RaftKafkaError:
            channel.abort()
            raise

    def any_node(self) -> int:
        return self.random.choice(list(self.world.nodes))

    async def coordinator(self, name: str, key_type: int) -> int:
        """Raises RaftKafkaError."""
        answer = await self.ask(self.any_node(), FindCoordinator(key_type=key_type, coordinator_keys=(name,)))
        [found] = answer.coordinators
        return int(found.node_id)

    def leader(self, partition: int, name: str = TOPIC) -> int:
        """The leader in the newest metadata of any node, which a client would eventually learn from Metadata."""
        image = self.world.newest_image
        topic = image.topic_by_name(name)
        return -1 if topic is None else int(topic.partitions[partition].leader)

    def close(self) -> None:
        for channel in self._open.values():
            channel.abort()


class Client:
    """One process with a transactional id."""

    def __init__(self, world: World, history: TxnHistory, random: Random, *, name: str, label: str, kind: Kind) -> None:
        self.world = world
        self.history = history
        self.random = random
        self.name = name
        self.label = label
        self.kind = kind
        self.links = Links(world, kind, random)
        self.topic = TOPIC
        self.partitions = PARTITIONS
        self.keys = 0
        """The number of different keys; with 0, records have none, or in a compacted topic each has its own."""
        self.producer = (-1, -1)
        self._sequences: dict[int, int] = {}
        self._added: set[int] = set()
        self._has_asked = False
        """Whether the coordinator may know about part of the transaction."""
        self._coordinators: dict[tuple[str, int], int] = {}

    # Requests

    async def _repeat(self, send: Callable[[], Awaitable[E]], *, patience_s: float = PATIENCE_S) -> bool:
        """Retry until there is a final response; return whether an earlier response was lost.

        Raises:
            FencedError, AbortableError, GaveUpError.
        """
        deadline = self.world.loop.now + patience_s
        lost = False
        while True:
            try:
                code = await send()
            except RaftKafkaError:
                code, lost = E.NETWORK_EXCEPTION, True
            if code in (E.NONE, E.DUPLICATE_SEQUENCE_NUMBER):
                return lost
            if code in _FENCED:
                raise FencedError(code.name)
            if code in _ABORTABLE:
                raise AbortableError(code.name)
            if self.world.loop.now >= deadline:
                raise GaveUpError(code.name)
            self._coordinators.clear()
            await asyncio.sleep(self.random.uniform(0.01, 0.1))

    async def _at_coordinator(self, request: Request, *, name: str | None = None, key_type: int = 1) -> Any:
        key = name or self.name, key_type
        node_id = self._coordinators.get(key, -1)
        if node_id < 0:
            node_id = self._coordinators[key] = await self.links.coordinator(*key)
        if node_id < 0:
            raise RaftKafkaError("no coordinator yet")
        return await self.links.ask(node_id, request)

    async def init(self, *, patience_s: float = 1_000.0) -> None:
        """Send InitProducerId. If the client already has a producer id, this bumps its epoch (KIP-360)."""
        asked = self.producer
        request = InitProducerId(
            transactional_id=self.name,
            transaction_timeout_ms=TIMEOUT_MS,
            producer_id=asked[0],  # type: ignore[arg-type]
            producer_epoch=asked[1],
        )
        answers: list[tuple[int, int]] = []

        async def send() -> E:
            answer = await self._at_coordinator(request)
            if answer.error_code is E.NONE:
                answers.append((answer.producer_id, answer.producer_epoch))
            return answer.error_code  # type: ignore[no-any-return]

        await self._repeat(send, patience_s=patience_s)
        if asked[0] >= 0 and self.random.random() < 0.3:
            await self._repeat(send)
            self.history.repeated.append(
                Repeated(self.world.loop.now, self.label, f"InitProducerId {asked}", answers[0], answers[-1])
            )
        self._take(answers[-1], by_init=True)

    def _take(self, producer: tuple[int, int], *, by_init: bool) -> None:
        self.history.given.append(Given(self.world.loop.now, self.name, self.label, producer[0], producer[1], by_init))
        self.producer = producer
        self._sequences.clear()

    # Transactions

    async def run(self, number: int, *, commits: bool, writes: int, offset: bool) -> None:
        """Run one transaction, whatever its outcome.

        Raises:
            FencedError, GaveUpError: this client cannot continue.
        """
        self._added.clear()
        self._has_asked = self.kind.version >= 2
        sent: list[tuple[int, bytes]] = []
        try:
            for at in range(writes):
                partition = self.random.randrange(self.partitions)
                value = b"%s/%d/%d" % (self.name.encode(), number, at)
                sent.append((partition, value))
                await self._write(partition, value)
                await asyncio.sleep(self.random.choice([0, 0, 0.01, 0.2]))
            if offset:
                await self._commit_offset(number)
        except FencedError:
            self._note(number, Outcome.ABORTED, sent, self.world.loop.now, offset=offset)
            raise
        except AbortableError, GaveUpError:
            commits = False
        await self._end(number, sent, commits=commits, offset=offset)

    async def leave_open(self, number: int) -> None:
        """Write a record and abandon the transaction."""
        sent = [(self.random.randrange(self.partitions), b"%s/%d/0" % (self.name.encode(), number))]
        try:
            await self._write(*sent[0])
        finally:
            self._note(number, Outcome.ABORTED, sent, self.world.loop.now, offset=False)

    def _note(
        self, number: int, outcome: Outcome, sent: list[tuple[int, bytes]], asked_at: float, *, offset: bool
    ) -> None:
        now = self.world.loop.now
        self.world.tell(f"{self.label}: transaction {number} is {outcome.value}")
        self.history.ended.append(
            Ended(now, asked_at, self.label, self.name, number, outcome, tuple(sent), number if offset else None)
        )

    async def _write(self, partition: int, value: bytes) -> None:
        if self.kind.version < 2 and partition not in self._added:
            await self._add(partition)
        sequence = self._sequences.get(partition, 0)
        now_ms = int(self.world.client_clock.now_ms())
        unique = value if self.topic in self.world.history.compacted else None
        key = b"%d" % self.random.randrange(self.keys) if self.keys else unique
        batch = encode_records(
            [(key, value, now_ms, ())],
            producer_id=self.producer[0],
            producer_epoch=self.producer[1],
            base_sequence=sequence,
        )
        set_attributes(batch, 0, TRANSACTIONAL)

        async def send() -> E:
            leader = self.links.leader(partition, self.topic)
            topic = self.world.newest_image.topic_by_name(self.topic)
            if leader < 0 or topic is None:
                return E.LEADER_NOT_AVAILABLE
            one = ProducePartition(
                topic_id=topic.topic_id,
                partition=partition,  # type: ignore[arg-type]
                records=memoryview(bytearray(batch)),
            )
            request = Produce(acks=-1, timeout_ms=1_000, partitions=(one,), transactional_id=self.name)
            answer = await self.links.ask(leader, request)
            return answer.partitions[0].error_code  # type: ignore[no-any-return]

        await self._repeat(send, patience_s=self.random.choice([0.5, 2.0, PATIENCE_S]))
        self._sequences[partition] = sequence + 1

    async def _add(self, partition: int) -> None:
        request = AddPartitionsToTxn(
            transactional_id=self.name,
            producer_id=self.producer[0],  # type: ignore[arg-type]
            producer_epoch=self.producer[1],
            topics=(TxnTopic(name=self.topic, partitions=(partition,)),),  # type: ignore[arg-type]
        )

        self._has_asked = True

        async def send() -> E:
            return (await self._at_coordinator(request)).topics[0].partitions[0].error_code  # type: ignore[no-any-return]

        await self._repeat(send)
        self._added.add(partition)

    async def _commit_offset(self, number: int) -> None:
        group = f"g-{self.name}"
        producer: dict[str, Any] = {
            "transactional_id": self.name,
            "producer_id": self.producer[0],
            "producer_epoch": self.producer[1],
            "group_id": group,
        }
        if self.kind.version < 2:
            self._has_asked = True

            async def add() -> E:
                return (await self._at_coordinator(AddOffsetsToTxn(**producer))).error_code  # type: ignore[no-any-return]

            await self._repeat(add)
        committed = OffsetCommitPartition(partition=0, committed_offset=number)  # type: ignore[arg-type]
        request = TxnOffsetCommit(
            **producer,
            topics=(OffsetCommitTopic(name=self.topic, partitions=(committed,)),),
            transaction_version=self.kind.version,
        )

        async def send() -> E:
            answer = await self._at_coordinator(request, name=group, key_type=KEY_TYPE_GROUP)
            return answer.topics[0].partitions[0].error_code  # type: ignore[no-any-return]

        await self._repeat(send)

    async def _end(self, number: int, sent: list[tuple[int, bytes]], *, commits: bool, offset: bool) -> None:
        asked_at = self.world.loop.now
        if not self._has_asked:
            self._note(number, Outcome.ABORTED, sent, asked_at, offset=offset)
            return
        # After a restore, Flink ends a transaction through a client that has not read `transaction.version` yet.
        version = 0 if not self.kind.kafka and self.random.random() < 0.2 else self.kind.version
        if version < 2:
            self.history.kept_epochs.add(self.producer)
        request = EndTxn(
            transactional_id=self.name,
            producer_id=self.producer[0],  # type: ignore[arg-type]
            producer_epoch=self.producer[1],
            committed=commits,
            transaction_version=version,
        )
        answers: list[tuple[int, int]] = []
        lost = False

        async def send() -> E:
            nonlocal lost
            try:
                answer = await self._at_coordinator(request)
            except RaftKafkaError:
                lost = True
                raise
            if answer.error_code is E.NONE:
                answers.append((answer.producer_id, answer.producer_epoch))
            return answer.error_code  # type: ignore[no-any-return]

        unsure = Outcome.UNKNOWN if commits else Outcome.ABORTED
        try:
            await self._repeat(send)
        except GaveUpError:
            self._note(number, unsure, sent, asked_at, offset=offset)
            raise
        except (FencedError, AbortableError) as error:
            # A refusal is definitive only if no earlier request can have taken effect.
            self._note(number, unsure if lost else Outcome.ABORTED, sent, asked_at, offset=offset)
            raise FencedError(str(error)) from error
        self._note(number, Outcome.COMMITTED if commits else Outcome.ABORTED, sent, asked_at, offset=offset)
        if self.random.random() < 0.1:
            await self._repeat(send)
            self.history.repeated.append(
                Repeated(self.world.loop.now, self.label, f"EndTxn {number}", answers[0], answers[-1])
            )
        if version >= 2:
            self._take(answers[-1], by_init=False)
        elif not commits or version != self.kind.version:
            # A batch may have been refused or lost, so its sequence number may or may not be used up.
            await self.init(patience_s=PATIENCE_S)
