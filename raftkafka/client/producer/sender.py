"""Sends batches to partition leaders and requeues them after failures.

Without idempotence, order holds because a partition has at most one request in flight. That request carries every ready
batch, and the broker accepts or refuses them together. A failed request returns to the head of its queue and blocks the
partition until it is settled. With two requests in flight, the first could fail (too few in-sync replicas, a timeout)
and the second succeed, which no client can repair. A retry may write a duplicate if only the response was lost. A
delayed copy from a closed connection is refused once leadership moves, because every request names its leader epoch.

An idempotent producer (`identity`) numbers a batch on its first send and keeps the numbers across retries, so the
broker detects duplicates. Up to five batches per partition may then be in flight in several requests: a leader that
knows the producer refuses batches after a gap (OUT_OF_ORDER_SEQUENCE_NUMBER). A leader that does not know it accepts
any sequence, so pipelining starts only after the first acknowledgement in the current producer epoch, and stays on one
connection and leader epoch. Responses are settled in send order. After a failure the queue waits for all responses,
requeues the failed request and all later ones, and sends one request at a time until one is acknowledged.

Batches with an unknown outcome are resent together, without other batches. If one of them is abandoned, the rest are
still sent with their original numbers. If the broker does not recognize them, they also fail with an unknown outcome:
renumbering could write them twice.

For a transactional producer only the coordinator bumps the epoch, so the first failed batch ends the transaction:
`Numbering.refusal` is set before anything else is sent.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Final

from raftkafka.client.connection.awaited_answers import OVERDUE_AFTER_S, AwaitedAnswers
from raftkafka.client.connection.pool import Channel
from raftkafka.client.connection.router import Router
from raftkafka.client.outputs import Outputs
from raftkafka.client.producer.accumulator import Accumulator
from raftkafka.client.producer.batch import Delivered, Failed, Flight, PartitionQueue, ProducerBatch
from raftkafka.client.producer.expiry import Deadlines
from raftkafka.client.producer.flow_control import FlowControl
from raftkafka.client.producer.producer_id import Numbering
from raftkafka.client.types import UNKNOWN_OFFSET
from raftkafka.model.api import Response
from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, NO_TIMESTAMP, LeaderEpoch, NodeId, PartitionIndex, TopicId

_log = logging.getLogger("raftkafka.client")

_NONE: Final = ErrorCode.NONE  # an enum member lookup costs ten times as much as a global

_TAKEN: Final = Delivered(UNKNOWN_OFFSET, NO_TIMESTAMP)
"""A successful delivery whose offset is unknown."""

ANSWER_GRACE_S: Final = 0.5
"""The client waits this much longer than the request's timeout, so that the broker's timeout error can arrive."""

LEADERSHIP_ERRORS: Final = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.UNKNOWN_LEADER_EPOCH,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.INCONSISTENT_TOPIC_ID,
        ErrorCode.LEADER_NOT_AVAILABLE,
        ErrorCode.REPLICA_NOT_AVAILABLE,
        ErrorCode.BROKER_NOT_AVAILABLE,
        ErrorCode.KAFKA_STORAGE_ERROR,
        ErrorCode.NEW_LEADER_ELECTED,
    }
)
"""Errors that require a metadata refresh."""


NOTHING_WRITTEN: Final = frozenset(
    {
        ErrorCode.NOT_ENOUGH_REPLICAS,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.UNKNOWN_LEADER_EPOCH,
        ErrorCode.UNKNOWN_TOPIC_ID,
    }
)
"""Retriable answers that are given before anything is appended; after any other the outcome is in doubt.

UNKNOWN_TOPIC_OR_PARTITION is not among them: it also ends the waits on a topic that is being deleted.
"""

WRONG_NUMBERS: Final = frozenset(
    {ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.UNKNOWN_PRODUCER_ID, ErrorCode.INVALID_PRODUCER_EPOCH}
)
"""Errors that reject the batch's numbers and require a new epoch (KIP-360)."""


@frozen
class SenderSettings:
    """Times in seconds, sizes in bytes."""

    acks: int
    linger_s: float
    max_request_size: int
    max_in_flight: int
    request_timeout_s: float
    backoff: Backoff
    transactional_id: str | None = None


class _Request:
    """A produce request in flight to one leader, with one flight per queue in the same order."""

    __slots__ = ("channel", "flights", "leader", "queues")

    def __init__(self, leader: NodeId, channel: Channel, queues: list[PartitionQueue], flights: list[Flight]) -> None:
        self.leader = leader
        self.channel = channel
        self.queues = queues
        self.flights = flights


class Sender:
    """Call `wake` after adding to a queue. Responses, timers and refreshes drive everything else."""

    def __init__(
        self,
        *,
        router: Router,
        accumulator: Accumulator,
        settings: SenderSettings,
        random: Random,
        identity: Numbering | None,
    ) -> None:
        """`identity` makes the producer idempotent; the caller must connect it to `identity_known`."""
        self._identity = identity
        self._router = router
        self._accumulator = accumulator
        self._settings = settings
        self._random = random
        self._loop = asyncio.get_running_loop()
        self._ready: dict[PartitionQueue, None] = {}
        self._pumping = False
        self._one_by_one = False
        """The last request carried one record, which suggests that the application awaits each send."""
        self._flushing = 0
        self._awaited_answers: AwaitedAnswers[_Request] = AwaitedAnswers(
            router=router,
            moved=lambda sent: any(map(self._leader_moved, sent.queues)),
            abandon=lambda sent: sent.channel.abort(),
            overdue_after_s=OVERDUE_AFTER_S,
        )
        self._flow_control = FlowControl(
            router=router,
            max_in_flight=settings.max_in_flight if settings.acks != 0 else None,
            wake=self.wake,
            unreachable=self._unreachable,
        )
        self._deadlines = Deadlines(accumulator=accumulator, cause=self._cause)
        self._stopped = False
        router.on_update.append(self._on_update)

    async def flush(self, outputs: Outputs | None = None) -> None:
        """Send everything that was added before, without lingering, and wait until it is acknowledged or failed.

        With `outputs`, wait only for the records that belong to them.
        """
        self._flushing += 1
        try:
            incomplete = self._accumulator.incomplete(outputs)
            if incomplete:
                self._wake_all()
                await asyncio.wait(incomplete)
        finally:
            self._flushing -= 1

    def stop(self) -> None:
        """Stop sending and fail the remaining batches."""
        self._stopped = True
        self._router.on_update.remove(self._on_update)
        self._awaited_answers.stop()
        self._deadlines.stop()
        self._flow_control.stop()
        for queue in self._accumulator.queues.values():
            if queue.timer is not None:
                queue.timer.cancel()
        self._accumulator.fail_everything(
            ApiError(ErrorCode.REQUEST_TIMED_OUT, "the producer was stopped before the answer; the outcome is unknown")
        )

    def wake(self, queue: PartitionQueue) -> None:
        """Check this queue in the next loop iteration, so that the records of one iteration are batched."""
        self._ready[queue] = None
        if not self._pumping and not self._stopped:
            self._pumping = True
            self._loop.call_soon(self._pump)
        self._deadlines.watch()

    def gather(self, add: Callable[[], None]) -> None:
        """Call `add`, and at once send what it has made ready: its caller knows that no further record is at hand."""
        if self._pumping:
            add()
            return
        self._pumping = True
        try:
            add()
        finally:
            self._pump()

    def wake_awaited(self, queue: PartitionQueue) -> None:
        """Like `wake`, for a record whose caller waits for the acknowledgement.

        If the last request carried one record and nothing else is pending, send immediately: another loop iteration
        would add no records, and costs a system call and a tenth of a round trip. With concurrent callers only the
        first takes this shortcut. The next request then carries several records, which restores normal batching.
        """
        if self._one_by_one and self._accumulator.has_one and not self._pumping and not self._stopped:
            self._ready[queue] = None
            self._pump()
            self._deadlines.watch()
        else:
            self.wake(queue)

    def identity_known(self) -> None:
        """Called when a producer id was granted or permanently refused."""
        self._wake_all()

    def _wake_all(self) -> None:
        for queue in self._accumulator.queues.values():
            if queue.waiting:
                self.wake(queue)

    # Sending

    def _pump(self) -> None:
        self._pumping = False
        if self._stopped:
            return
        ready, self._ready = self._ready, {}
        if self._identity is not None and self._identity.refusal is not None:
            self._accumulator.fail_everything(self._identity.refusal)
            return
        now = self._loop.time()
        batch_size, linger_s = self._accumulator.batch_size, self._settings.linger_s
        by_leader: dict[NodeId, list[PartitionQueue]] = {}
        for queue in ready:
            if not queue.may_leave(batch_size):
                continue  # the pending response wakes the queue
            at = queue.not_before
            if linger_s:
                at = queue.ready_at(linger_s=linger_s, batch_size=batch_size, flushing=self._flushing > 0)
            if at > now:
                self._wake_at(queue, at)
                continue
            name, partition = queue.topic_partition
            leadership = self._router.view.leadership(name, partition)
            if leadership is None or leadership.leader == NO_NODE:
                if leadership is None and (refusal := self._router.why_missing(name, partition)) is not None:
                    self._refuse_unwritten(queue, refusal)
                self._router.request_update()  # `_on_update` wakes the queue
                continue
            if self._identity is not None and queue.producer_id < 0 and not self._may_number(queue, self._identity):
                continue  # `identity_known` wakes the queue
            by_leader.setdefault(leadership.leader, []).append(queue)
        for leader, queues in by_leader.items():
            self._send_to(leader, queues)

    @staticmethod
    def _may_number(queue: PartitionQueue, identity: Numbering) -> bool:
        if identity.producer_id < 0 or identity.producer_id == queue.spent_id:
            identity.renew(queue.spent_id)
            return False
        queue.adopt(identity.producer_id, identity.epoch)
        identity.is_used = True
        return True

    def _cause(self) -> BaseException | None:
        identity = self._identity
        missing = None if identity is None or identity.producer_id >= 0 else identity.last_error
        return self._router.last_failure or missing

    def _wake_at(self, queue: PartitionQueue, at: float) -> None:
        if queue.timer is not None:
            queue.timer.cancel()
        queue.timer = self._loop.call_at(at, self.wake, queue)

    def _send_to(self, leader: NodeId, queues: list[PartitionQueue]) -> None:
        queues.reverse()
        while queues:
            channel = self._flow_control.enter(leader)
            if channel is None:
                self._flow_control.wait(leader, reversed(queues))
                return
            chosen: list[PartitionQueue] = []
            flights: list[Flight] = []
            room = self._settings.max_request_size
            while queues:
                queue = queues[-1]
                topic_id, epoch = self._leadership(queue)
                if not queue.may_use(channel, topic_id, epoch):
                    queues.pop()  # the pending responses wake the queue
                    continue
                batches = queue.take(room, at_least_one=not chosen)
                if not batches:
                    break
                for batch in batches:
                    room -= batch.size_bytes
                flight = Flight(batches, channel, topic_id, epoch)
                queue.flights.append(flight)
                flights.append(flight)
                chosen.append(queues.pop())
            if chosen:
                self._send(leader, channel, chosen, flights)
                for queue in reversed(chosen):
                    if queue.waiting and queue.flights and queue.may_leave(self._accumulator.batch_size):
                        queues.insert(0, queue)

    def _leadership(self, queue: PartitionQueue) -> tuple[TopicId, LeaderEpoch]:
        name, partition = queue.topic_partition
        topic = self._router.view.topic(name)
        assert topic is not None, "a leader was found for it"
        return topic.topic_id, topic.partitions[partition].leader_epoch

    def _send(self, leader: NodeId, channel: Channel, queues: list[PartitionQueue], flights: list[Flight]) -> None:
        settings = self._settings
        deadline = flights[0].batches[0].deadline
        partitions: list[ProducePartition] = []
        for queue, flight in zip(queues, flights, strict=True):
            deadline = min(deadline, flight.batches[0].deadline)
            partitions.append(self._partition(queue, flight))
        timeout_s = settings.request_timeout_s
        left_s = deadline - self._loop.time()
        if left_s < timeout_s:
            timeout_s = max(left_s, 0.001)
        request = Produce(
            acks=settings.acks,
            timeout_ms=max(1, int(timeout_s * 1000)),
            partitions=tuple(partitions),
            transactional_id=settings.transactional_id,
        )
        try:
            if settings.acks == 0:
                channel.send(request)
                for queue, flight in zip(queues, flights, strict=True):
                    flight.outcome = _TAKEN
                    self._settle(queue)
                return
            sent = _Request(leader, channel, queues, flights)
            channel.ask(request, timeout_s=timeout_s + ANSWER_GRACE_S, on_answer=partial(self._answered, sent))
        except RaftKafkaError as error:
            self._unanswered(channel, queues, flights, error)
            return
        batches = flights[0].batches
        self._one_by_one = len(queues) == 1 and len(batches) == 1 and batches[0].record_count == 1
        self._flow_control.sent(leader)
        self._awaited_answers.add(sent)

    def _partition(self, queue: PartitionQueue, flight: Flight) -> ProducePartition:
        queue.tried_epoch = flight.leader_epoch
        if self._identity is not None:
            queue.number(flight.batches, transactional=self._settings.transactional_id is not None)
        encoded: list[bytearray] = []
        for batch in flight.batches:
            encoded.append(batch.encode())
            batch.sent = True
        return ProducePartition(
            topic_id=flight.topic_id,
            partition=PartitionIndex(queue.topic_partition.partition),
            leader_epoch=flight.leader_epoch,
            records=memoryview(encoded[0] if len(encoded) == 1 else b"".join(encoded)),
        )

    # Answers

    def _answered(self, sent: _Request, answer: Response | RaftKafkaError) -> None:
        self._awaited_answers.discard(sent)
        if self._stopped:
            return
        if isinstance(answer, ProduceResponse) and len(answer.partitions) == len(sent.queues):
            if answer.throttle_time_ms:
                self._flow_control.throttle(sent.leader, answer.throttle_time_ms / 1000)
            for queue, flight, partition in zip(sent.queues, sent.flights, answer.partitions, strict=True):
                self._note(flight, partition)
                self._settle(queue)
        elif isinstance(answer, ApiError):
            for queue, flight in zip(sent.queues, sent.flights, strict=True):
                flight.outcome = _refusal(answer)
                self._settle(queue)
        else:
            error = (
                answer
                if isinstance(answer, RaftKafkaError)
                else ProtocolError("the response does not match the request")
            )
            self._unanswered(sent.channel, sent.queues, sent.flights, error)
        self._flow_control.answered(sent.leader)

    def _unanswered(
        self, channel: Channel, queues: list[PartitionQueue], flights: list[Flight], error: RaftKafkaError
    ) -> None:
        """Handle a closed connection or a timeout. The batches may be written, and the connection must not be reused."""
        _log.debug("produce without an answer: %s", error)
        for flight in flights:
            flight.outcome = Failed(error, in_doubt=True, at_once=False)
        channel.abort()  # fails its other requests immediately
        self._router.request_update()
        for queue in queues:
            self._settle(queue)

    def _note(self, flight: Flight, answer: ProducePartitionResponse) -> None:
        code = answer.error_code
        if code is _NONE:
            flight.outcome = Delivered(answer.base_offset, answer.log_append_time_ms)
            return
        knows_leader = code in LEADERSHIP_ERRORS and self._router.hint(
            answer.topic_id, answer.partition, answer.current_leader, answer.current_leader_epoch
        )
        flight.outcome = _refusal(ApiError(code, answer.error_message or ""), at_once=knows_leader)

    def _settle(self, queue: PartitionQueue) -> None:
        """Process the received responses in send order."""
        flights = queue.flights
        while flights and isinstance(answer := flights[0].outcome, Delivered):
            self._acknowledged(queue, flights.popleft().batches, answer)
        if flights and any(isinstance(flight.outcome, Failed) for flight in flights):
            queue.followable = False
        if not flights or flights[0].outcome is None:
            if queue.waiting:
                self.wake(queue)
        elif None not in [flight.outcome for flight in flights]:
            self._failed(queue, len(flights[0].batches))

    def _failed(self, queue: PartitionQueue, count: int) -> None:
        """Handle the failure of the oldest request, of `count` batches, once all of the queue's requests have ended."""
        failed = queue.put_back()
        error = failed.error
        queue.last_error = error
        if failed.may_pass:
            _log.debug("%s: %s, trying again", queue.topic_partition, error)
            self._retry(queue, at_once=failed.at_once)
            return
        assert isinstance(error, ApiError)
        if count > 1:
            queue.one_by_one = True
            self.wake(queue)
        elif self._identity is not None:
            self._refused_numbers(queue, error)
        else:
            self._give_up(queue, error)

    def _give_up(self, queue: PartitionQueue, error: ApiError) -> None:
        batch = queue.waiting.popleft()
        # A transaction that loses a record is aborted, so any written part stays invisible.
        known = self._settings.transactional_id is not None
        self._accumulator.fail(batch, error if known else self._verdict(batch, error))
        queue.one_by_one = False
        self.wake(queue)

    def _refused_numbers(self, queue: PartitionQueue, error: ApiError) -> None:
        """Fail a permanently refused batch, or renumber it if no broker can hold it under the old numbers."""
        batch = queue.waiting[0]
        if error.code is ErrorCode.DUPLICATE_SEQUENCE_NUMBER:
            # The batch was written, but the broker no longer remembers its offset.
            self._acknowledged(queue, [queue.waiting.popleft()], _TAKEN)
            self.wake(queue)
        elif error.code in WRONG_NUMBERS and not batch.doubtful and self._settings.transactional_id is None:
            _log.info("%s: %s; continuing with a new producer epoch", queue.topic_partition, error)
            queue.begin_epoch()
            self._retry(queue)
        else:
            queue.begin_epoch()
            self._give_up(queue, error)

    @staticmethod
    def _verdict(batch: ProducerBatch, error: ApiError) -> ApiError:
        """A batch is known to be unwritten only if every attempt was definitely refused (I18)."""
        if not batch.doubtful:
            return error
        return ApiError(
            ErrorCode.REQUEST_TIMED_OUT, f"sent, but the outcome is unknown; the retry was refused: {error}"
        )

    def _acknowledged(self, queue: PartitionQueue, batches: list[ProducerBatch], answer: Delivered) -> None:
        queue.failures = 0
        queue.last_error = None
        queue.one_by_one = False
        queue.followable = self._identity is not None
        base_offset = answer.base_offset
        for batch in batches:
            self._accumulator.acknowledge(queue, batch, base_offset, answer.log_append_time_ms)
            if base_offset != UNKNOWN_OFFSET:
                base_offset += batch.record_count

    def _refuse_unwritten(self, queue: PartitionQueue, error: ApiError) -> None:
        """Fail the batches at the head that no attempt has written. A doubtful batch waits for its deadline."""
        numbered = False
        while queue.waiting and not queue.waiting[0].doubtful:
            batch = queue.waiting.popleft()
            numbered = numbered or batch.numbers is not None
            self._accumulator.fail(batch, error)
        if numbered:
            queue.begin_epoch()

    def _unreachable(self, queue: PartitionQueue, error: RaftKafkaError) -> None:
        queue.last_error = error
        self._hold_back(queue)

    def _retry(self, queue: PartitionQueue, *, at_once: bool = False) -> None:
        self._hold_back(queue, at_once=at_once)
        self._deadlines.expire(queue)
        self.wake(queue)

    def _hold_back(self, queue: PartitionQueue, *, at_once: bool = False) -> None:
        delay_s = 0.0 if at_once else self._settings.backoff.delay_s(queue.failures + 1, self._random)
        leadership = self._router.view.leadership(*queue.topic_partition)
        tried_epoch = -1 if at_once or leadership is None else leadership.leader_epoch
        queue.hold_back(self._loop.time() + delay_s, tried_epoch=tried_epoch)

    def _leader_moved(self, queue: PartitionQueue) -> bool:
        leadership = self._router.view.leadership(*queue.topic_partition)
        return leadership is not None and leadership.leader_epoch > queue.tried_epoch

    def _on_update(self) -> None:
        """A refresh came in: queues without a leader may have one, queues with a new leader need not wait any longer."""
        for queue in self._accumulator.queues.values():
            if not queue.waiting or queue.flights:
                continue
            if self._leader_moved(queue):
                queue.not_before = 0.0
            self.wake(queue)


def _refusal(error: ApiError, *, at_once: bool = False) -> Failed:
    """Most retriable errors leave the outcome in doubt: the leader may have appended and then lost leadership."""
    return Failed(error, in_doubt=error.code.retriable and error.code not in NOTHING_WRITTEN, at_once=at_once)
