"""Batches and the per-partition queue that holds them.

Invariant: a queue's batches are sent and completed in order. A queue has several requests in flight only if the broker
can detect a gap (see `sender`).
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from itertools import takewhile
from typing import Final, NamedTuple

from raftkafka.client.connection.pool import Channel
from raftkafka.client.losses import Losses
from raftkafka.client.producer.appending import Filling
from raftkafka.client.producer.futures import Outcome
from raftkafka.client.types import UNKNOWN_OFFSET, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_PRODUCER_ID, LeaderEpoch, ProducerId, TopicId
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, read_header, set_attributes, set_producer
from raftkafka.storage.replica.producer_entry import BATCHES_REMEMBERED, sequence_after

PRODUCER_EPOCH_MAX: Final = (1 << 15) - 1

FOLLOWING_BATCHES: Final = 3
"""The maximum number of a queue's batches per pipelined request. It leaves room for a further request."""

OnDone = Callable[[int, ApiError | None], None]
"""Called once, with the base offset or an error."""


class ProducerBatch(Filling):
    """Records that become one record batch; `deadline` is on the event loop's clock."""

    __slots__ = (
        "_compression",
        "_finished",
        "_held_count",
        "created",
        "deadline",
        "doubtful",
        "numbers",
        "on_done",
        "sent",
    )

    def __init__(self, *, created: float, deadline: float, compression: int, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(Outcome(loop))
        self.created = created
        self.deadline = deadline
        self._held_count = 0
        self.sent = False
        """True once a request carried it: from then on a failure leaves the outcome unknown (I18)."""
        self.doubtful = False
        """True once any attempt may have written the batch, regardless of later responses."""
        self.numbers: tuple[ProducerId, int, int] | None = None
        """Producer id, epoch and base sequence. None before the first send, or without idempotence."""
        self.on_done: OnDone | None = None
        self._compression = compression
        self._finished: asyncio.Future[None] | None = None

    def finished(self) -> asyncio.Future[None]:
        """Resolves when the batch is acknowledged or fails. Created on first use: most callers never read it."""
        if self._finished is None:
            self._finished = self.outcome.loop.create_future()
        return self._finished

    @property
    def open(self) -> bool:
        """True while records may still be added."""
        return self.encoded is None

    @property
    def record_count(self) -> int:
        return self._held_count or len(self.records)

    def hold(self, encoded: bytearray, record_count: int, on_done: OnDone) -> None:
        """Adopt an already encoded batch. No further records can be added."""
        self.encoded = encoded
        self.size_bytes = len(encoded)
        self._held_count = record_count
        self.on_done = on_done

    def number(self, producer_id: ProducerId, epoch: int, sequence: int) -> None:
        """Set the producer id, epoch and sequence that brokers use to detect duplicates (KIP-98)."""
        self.numbers = (producer_id, epoch, sequence)
        if self.encoded is None:
            self.encoded = encode_records(
                self.records,
                producer_id=producer_id,
                producer_epoch=epoch,
                base_sequence=sequence,
                compression=self._compression,
                estimated_bytes=self.size_bytes,
            )
        else:
            set_producer(self.encoded, 0, producer_id=producer_id, producer_epoch=epoch, base_sequence=sequence)

    def join_transaction(self) -> None:
        """Mark the numbered batch as part of a transaction."""
        assert self.encoded is not None
        set_attributes(self.encoded, 0, read_header(self.encoded).attributes | TRANSACTIONAL)

    def encode(self) -> bytearray:
        if self.encoded is None:
            self.encoded = encode_records(self.records, compression=self._compression, estimated_bytes=self.size_bytes)
        return self.encoded

    def succeed(self, topic_partition: TopicPartition, base_offset: int, log_append_time_ms: int) -> None:
        """Resolve the records' futures. `log_append_time_ms` is -1 unless the topic uses the broker's time."""
        self.outcome.succeed(topic_partition, base_offset, log_append_time_ms, self.records)
        self._finish(base_offset, None)

    def fail(self, error: ApiError, losses: Losses | None) -> None:
        """`losses` is None if the application sees the error even if it ignores the futures."""
        self.outcome.fail(error, len(self.records), losses)
        self._finish(UNKNOWN_OFFSET, error)

    def _finish(self, base_offset: int, error: ApiError | None) -> None:
        if self.on_done is not None:
            self.on_done(base_offset, error)
        if self._finished is not None and not self._finished.done():
            self._finished.set_result(None)


class Delivered(NamedTuple):
    """A response that acknowledges an in-flight batch."""

    base_offset: int
    log_append_time_ms: int


class Failed(NamedTuple):
    """An error response or a missing one. `in_doubt` means that the batches may still have been written."""

    error: RaftKafkaError
    in_doubt: bool
    at_once: bool
    """The answer named a new leader: no reason to wait."""

    @property
    def may_pass(self) -> bool:
        """True when the error is retriable."""
        return not isinstance(self.error, ApiError) or self.error.code.retriable


def _was_written(outcome: Delivered | Failed | None) -> bool:
    if isinstance(outcome, Failed):
        return isinstance(outcome.error, ApiError) and outcome.error.code is ErrorCode.DUPLICATE_SEQUENCE_NUMBER
    return outcome is not None


class Flight:
    """The batches of one queue in one request. `outcome` is None until the request completes or fails."""

    __slots__ = ("batches", "channel", "leader_epoch", "outcome", "topic_id")

    def __init__(
        self, batches: list[ProducerBatch], channel: Channel, topic_id: TopicId, leader_epoch: LeaderEpoch
    ) -> None:
        self.batches = batches
        self.channel = channel
        self.topic_id = topic_id
        self.leader_epoch = leader_epoch
        self.outcome: Delivered | Failed | None = None


class PartitionQueue:
    """The batches of one partition, oldest first. Batches in `flights` precede all waiting ones.

    An idempotent producer numbers each batch when it first sends it. Sequences are per partition, so each queue bumps
    its own epoch (KIP-360): after a numbered batch is abandoned, the next batch starts a new epoch at sequence 0.
    Doubtful batches keep their numbers and stay at the head.
    """

    __slots__ = (
        "epoch",
        "failures",
        "flights",
        "followable",
        "last_error",
        "next_sequence",
        "not_before",
        "one_by_one",
        "producer_id",
        "spent_id",
        "timer",
        "topic_partition",
        "tried_epoch",
        "waiting",
    )

    def __init__(self, topic_partition: TopicPartition) -> None:
        self.topic_partition = topic_partition
        self.waiting: deque[ProducerBatch] = deque()
        self.flights: deque[Flight] = deque()
        self.followable = False
        """The leader would detect a gap: it has acknowledged a batch of this epoch, and nothing has failed since."""
        self.failures = 0
        """Consecutive failures; determines the backoff."""
        self.not_before = 0.0
        self.tried_epoch = -1
        """The leader epoch of the last attempt. A higher epoch ends the backoff."""
        self.one_by_one = False
        """Set when several batches were refused together. Sending them singly isolates the bad one."""
        self.last_error: BaseException | None = None
        self.timer: asyncio.TimerHandle | None = None
        self.producer_id = NO_PRODUCER_ID
        self.spent_id = NO_PRODUCER_ID
        """An id whose epochs this queue has used up."""
        self.epoch = 0
        self.next_sequence = 0

    def adopt(self, producer_id: ProducerId, epoch: int = 0) -> None:
        """Number batches under this id from now on."""
        self.producer_id, self.epoch, self.next_sequence = producer_id, epoch, 0
        self.followable = False

    def forget_numbers(self) -> None:
        """Reset the numbering. The queue must be empty, with nothing in flight."""
        self.producer_id = self.spent_id = NO_PRODUCER_ID
        self.failures, self.not_before = 0, 0.0
        self.one_by_one = False
        self.last_error = None

    def number(self, batches: Iterable[ProducerBatch], *, transactional: bool = False) -> None:
        """Number the batches that have no sequence yet."""
        for batch in batches:
            if batch.numbers is None:
                batch.number(self.producer_id, self.epoch, self.next_sequence)
                if transactional:
                    batch.join_transaction()
                self.next_sequence = sequence_after(self.next_sequence, batch.record_count)

    def begin_epoch(self) -> None:
        """Bump the epoch after a sequence was abandoned, so that later batches are not mistaken for its duplicates."""
        for batch in self.waiting:
            if not batch.doubtful:
                batch.numbers = None
        self.next_sequence = 0
        self.followable = False
        self.epoch += 1
        if self.epoch > PRODUCER_EPOCH_MAX and self.producer_id >= 0:
            self.spent_id, self.producer_id = self.producer_id, NO_PRODUCER_ID

    def ready_at(self, *, linger_s: float, batch_size: int, flushing: bool) -> float:
        """When the head may be sent, on the event loop's clock."""
        head = self.waiting[0]
        if flushing or len(self.waiting) > 1 or not head.open or head.size_bytes >= batch_size:
            return self.not_before
        return max(self.not_before, head.created + linger_s)

    def may_leave(self, batch_size: int) -> bool:
        """Whether the queue may send: nothing is in flight, or a full batch can be pipelined.

        A partial batch waits for the response and keeps filling meanwhile.
        """
        waiting = self.waiting
        if not waiting:
            return False
        if not self.flights:
            return True
        head = waiting[0]
        return (
            self.followable
            and not head.doubtful
            and (len(waiting) > 1 or not head.open or head.size_bytes >= batch_size)
            and self._under_way() < BATCHES_REMEMBERED
        )

    def may_use(self, channel: Channel, topic_id: TopicId, leader_epoch: LeaderEpoch) -> bool:
        """Whether the requests in flight use the same connection, topic id and leader epoch, which preserves order."""
        if not self.flights:
            return True
        last = self.flights[-1]
        return last.channel is channel and last.topic_id == topic_id and last.leader_epoch == leader_epoch

    def _under_way(self) -> int:
        return sum([len(flight.batches) for flight in self.flights]) if self.flights else 0

    def take(self, room_bytes: int, *, at_least_one: bool) -> list[ProducerBatch]:
        """Remove as many batches as fit, oldest first.

        Doubtful batches are resent together and without others, so the broker recognizes either all of them or none.
        """
        taken: list[ProducerBatch] = []
        waiting = self.waiting
        head = waiting[0] if waiting else None
        if head is not None and head.doubtful and head.numbers is not None and not self.one_by_one:
            group = list(takewhile(lambda batch: batch.doubtful, waiting))
            if at_least_one or sum([batch.size_bytes for batch in group]) <= room_bytes:
                taken = [waiting.popleft() for _ in group]
            return taken
        count = len(waiting)
        if self.followable:
            count = min(FOLLOWING_BATCHES, BATCHES_REMEMBERED - self._under_way())
        elif self.producer_id >= 0:
            count = BATCHES_REMEMBERED
        while waiting and len(taken) < count and (waiting[0].size_bytes <= room_bytes or (at_least_one and not taken)):
            batch = waiting.popleft()
            room_bytes -= batch.size_bytes
            taken.append(batch)
            if self.one_by_one or (self.flights and len(waiting) == 1 and waiting[0].open):
                break  # pipeline only full batches: the last one can grow until the next response
        return taken

    def put_back(self) -> Failed:
        """Return all flights to the head of the queue, after all have ended and the first has failed.

        Doubtful batches end up first. A later flight that was acknowledged or reported as a duplicate proves that the
        earlier ones were written, so all of these are doubtful until the broker reports their offsets. If no attempt
        has written a flight's batches, no later flight was written. A duplicate implies nothing about later flights.
        """
        first = self.flights[0].outcome
        assert isinstance(first, Failed)
        flights = list(self.flights)
        self.flights.clear()
        written = max([at for at, flight in enumerate(flights) if _was_written(flight.outcome)], default=-1)
        possible = True
        for at, flight in enumerate(flights):
            outcome = flight.outcome
            in_doubt = flight.batches[-1].doubtful or (isinstance(outcome, Failed) and outcome.in_doubt)
            possible = possible and (at <= written or in_doubt)
            if possible:
                for batch in flight.batches:
                    batch.doubtful = True
        self.waiting.extendleft([batch for flight in reversed(flights) for batch in reversed(flight.batches)])
        self.followable = False
        return first

    def hold_back(self, until: float, *, tried_epoch: int) -> None:
        """Back off until `until` (event loop time), unless the leader epoch advances past `tried_epoch`."""
        self.failures += 1
        self.not_before = until
        self.tried_epoch = max(self.tried_epoch, tried_epoch)
