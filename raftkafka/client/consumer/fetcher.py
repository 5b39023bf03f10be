"""Prefetches batches with one long poll per leader while the application reads.

When a fetch is sent, at most `max_partition_fetch_bytes` are buffered per partition and `fetch_max_bytes` in total,
except for a single larger batch (KIP-74). A partition with a full buffer is left out of fetches. Those fetches use a
short wait, so that the partition can rejoin soon.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Iterable
from functools import partial
from random import Random
from typing import Final

from raftkafka.client.connection.awaited_answers import OVERDUE_AFTER_S, AwaitedAnswers
from raftkafka.client.connection.pool import Channel
from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetched import receive
from raftkafka.client.consumer.offset_lookup import Lookups
from raftkafka.client.consumer.resets import Resets
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Response
from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.fetch_session import AskingSession
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, NodeId, Offset, PartitionIndex, TimestampMs, TopicIdPartition

_log = logging.getLogger("raftkafka.client")

PURPOSE: Final = "fetch"
SHORT_WAIT_MS: Final = 20
"""`max_wait_ms` of a fetch that leaves a partition out because its buffer is full."""


LEADER_ONLY_S: Final = 1.0
"""How long to fetch only from the leader after a preferred replica failed."""

_ASK_WHOLE: Final = frozenset({ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH})


@frozen
class FetchSettings:
    """Sizes in bytes; `auto_offset_reset` is LATEST, EARLIEST, or None to raise an error."""

    fetch_min_bytes: int
    fetch_max_bytes: int
    fetch_max_wait_ms: int
    max_partition_fetch_bytes: int
    check_crcs: bool
    auto_offset_reset: TimestampMs | None
    request_timeout_s: float
    lookup_timeout_s: float
    backoff: Backoff
    client_rack: str
    preferred_for_s: float
    isolation_level: int


class _Request:
    """A fetch in flight, with each partition's generation at the time of sending."""

    __slots__ = ("asked", "channel", "node", "whole")

    def __init__(
        self, node: NodeId, channel: Channel, asked: dict[TopicIdPartition, tuple[PartitionFetch, int]], *, whole: bool
    ) -> None:
        self.node = node
        self.channel = channel
        self.asked = asked
        self.whole = whole


class Fetcher:
    """Fetches all assigned partitions of one consumer. Call `wake` after every change or read."""

    def __init__(self, *, router: Router, settings: FetchSettings, random: Random) -> None:
        self.states: dict[TopicPartition, PartitionFetch] = {}
        self.arrived = asyncio.Event()
        """Set when there is something to read or to raise."""
        self.also_track: frozenset[str] = frozenset()
        """Topics whose metadata is needed although this consumer does not read them."""
        self.resets = Resets(view=router.view, states=self.states, reset_to=settings.auto_offset_reset, fail=self.fail)
        self._filled: dict[PartitionFetch, None] = {}
        """The partitions that may have records to read, in the order of their turns."""
        self._router = router
        self._settings = settings
        self._random = random
        self._loop = asyncio.get_running_loop()
        self._pumping = False
        self._stopped = False
        self._busy: set[NodeId] = set()
        """Nodes that are being dialled or have a fetch under way."""
        self._sessions: dict[NodeId, AskingSession] = {}
        self._awaited_answers: AwaitedAnswers[_Request] = AwaitedAnswers(
            router=router,
            moved=lambda sent: any(self._leader_moved(state) for state, _ in sent.asked.values()),
            abandon=lambda sent: sent.channel.abort(),
            overdue_after_s=OVERDUE_AFTER_S,
        )
        self._lookups = Lookups(
            router=router,
            timeout_s=settings.lookup_timeout_s,
            isolation_level=settings.isolation_level,
            on_found=self._looked_up,
            on_error=self.fail,
        )
        self._timer: asyncio.TimerHandle | None = None
        router.on_update.append(self._on_update)
        router.on_refused.append(self._on_refused)

    def assign(self, partitions: Iterable[TopicPartition], *, positioned: bool = False) -> None:
        """Fetch exactly these partitions. Those already assigned keep their positions and buffers.

        New partitions follow the reset policy or, with `positioned`, wait until the caller sets a position.
        """
        wanted = list(dict.fromkeys(partitions))
        for gone in self.states.keys() - set(wanted):
            state = self.states.pop(gone)
            state.unsettle()
            state.seek(-1)
            self._filled.pop(state, None)
        for tp in wanted:
            if tp not in self.states:
                self.states[tp] = state = PartitionFetch(tp)
                if positioned:
                    continue
                self.resets.lose_position(state, "no position is set and auto_offset_reset is 'none'")
        topics = self.also_track.union(each.topic for each in wanted)
        self.resets.reassigned(topics)
        self._router.track_only(topics)
        self.wake()

    # Reading

    def readable(self) -> list[PartitionFetch]:
        """The partitions that have records to read, in the order of their turns."""
        self._filled = {state: None for state in self._filled if state.buffered and not state.paused}
        return list(self._filled)

    def next_readable(self) -> PartitionFetch | None:
        """The first of `readable`."""
        filled = self._filled
        while filled:
            state = next(iter(filled))
            if state.buffered and not state.paused:
                return state
            del filled[state]
        return None

    def last_in_turn(self, state: PartitionFetch) -> None:
        """Move the partition behind the others, for reads and for fetches, so that no partition starves."""
        self.states[state.topic_partition] = self.states.pop(state.topic_partition)
        self._filled[state] = self._filled.pop(state, None)

    def resume(self, state: PartitionFetch) -> None:
        state.paused = False
        self._filled[state] = None

    def raise_error(self, busy: Collection[PartitionFetch] = ()) -> None:
        """Raise a partition's error once all records before it have been read, and it is not `busy` with one."""
        for state in self.states.values():
            if state.error is not None and not state.buffered and not state.paused and state not in busy:
                error, state.error = state.error, None
                if state.fetch_offset < 0 and state.reset_to is None:
                    state.error = error  # without a reset policy, only `seek` clears this error
                raise error

    # Fetching

    def wake(self) -> None:
        if not self._pumping and not self._stopped:
            self._pumping = True
            self._loop.call_soon(self._pump)

    async def stop(self) -> None:
        self._stopped = True
        self._router.on_update.remove(self._on_update)
        self._awaited_answers.stop()
        if self._timer is not None:
            self._timer.cancel()
        await self._lookups.stop()

    def _on_refused(self, error: ApiError) -> None:
        for state in self.states.values():
            if state.error is None:
                self.fail(state, error)

    def _pump(self) -> None:
        self._pumping = False
        if self._stopped:
            return
        self.resets.notice_recreated()
        now = self._loop.time()
        by_node: dict[NodeId, list[PartitionFetch]] = {}
        crowded: set[NodeId] = set()
        to_look_up: list[PartitionFetch] = []
        next_try = None
        buffered_bytes = sum(state.buffered.bytes for state in self.states.values())
        for state in self.states.values():
            if state.error is not None or state.in_flight:
                continue
            if state.reset_to is not None:
                if not state.looking_up and not self._is_missing(state):
                    to_look_up.append(state)
                continue
            if state.paused or state.fetch_offset < 0:
                continue
            if state.not_before > now:
                next_try = state.not_before if next_try is None else min(next_try, state.not_before)
                continue
            leadership = self._router.view.leadership(*state.topic_partition)
            if leadership is None or leadership.leader == NO_NODE:
                if not self._is_missing(state):
                    self._router.request_update()
                continue
            node = state.read_from(leadership.leader, now)
            if state.buffered.bytes >= self._settings.max_partition_fetch_bytes:
                crowded.add(node)
            else:
                by_node.setdefault(node, []).append(state)
        if to_look_up:
            self._lookups.begin(to_look_up)
        if buffered_bytes < self._settings.fetch_max_bytes:
            share = (self._settings.fetch_max_bytes - buffered_bytes) // max(1, len(by_node.keys() | self._busy))
            for node, states in by_node.items():
                if node not in self._busy:
                    self._fetch(node, states, max_bytes=max(1, share), crowded=node in crowded)
        if next_try is not None:
            self._wake_at(next_try)

    def _is_missing(self, state: PartitionFetch) -> bool:
        """Whether the partition is missing from the view. If so, schedule a refresh or fail the partition."""
        name, partition = state.topic_partition
        topic = self._router.view.topic(name)
        if topic is None or partition < len(topic.partitions) or not topic.partitions:
            return False
        refusal = self._router.why_missing(name, partition)
        if refusal is None:
            self._router.request_update()
        else:
            self.fail(state, refusal)
        return True

    def _wake_at(self, at: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._loop.call_at(at, self.wake)

    def _fetch(self, node: NodeId, states: list[PartitionFetch], *, max_bytes: int, crowded: bool) -> None:
        self._busy.add(node)
        channel = self._router.live_channel(node, purpose=PURPOSE)
        if channel is None:
            self._router.dial(node, purpose=PURPOSE, on_done=partial(self._dialled, node, states))
            return
        settings = self._settings
        wait_ms = min(SHORT_WAIT_MS, settings.fetch_max_wait_ms) if crowded else settings.fetch_max_wait_ms
        session = self._sessions.get(node)
        if session is None:
            session = self._sessions[node] = AskingSession()
        asked = {self._key(state): (state, state.generation) for state in states}
        sent = _Request(node, channel, asked, whole=session.is_whole)
        for key in [key for key in session.rows if key not in asked]:
            session.forget(key)
        request = Fetch(
            max_wait_ms=wait_ms,
            min_bytes=settings.fetch_min_bytes,
            max_bytes=max_bytes,
            isolation_level=settings.isolation_level,
            session_id=session.session_id,
            session_epoch=session.epoch,
            partitions=tuple(
                [row for key, state in zip(asked, states, strict=True) if (row := self._row(session, key, state))]
            ),
            forgotten=session.take_forgotten(),
            rack_id=self._rack(node, states),
        )
        self._awaited_answers.add(sent, due_s=wait_ms / 1000)
        for state in states:
            state.in_flight = True
        timeout_s = settings.request_timeout_s + wait_ms / 1000
        try:
            channel.ask(request, timeout_s=timeout_s, on_answer=partial(self._answered, sent))
        except RaftKafkaError as error:
            self._answered(sent, error)

    def _key(self, state: PartitionFetch) -> TopicIdPartition:
        name, partition = state.topic_partition
        topic = self._router.view.topic(name)
        assert topic is not None, "a leader was found for it"
        return TopicIdPartition(topic.topic_id, PartitionIndex(partition))

    def _row(self, session: AskingSession, key: TopicIdPartition, state: PartitionFetch) -> FetchPartition | None:
        """The request's entry for a partition; None if the fetch session is already up to date."""
        leadership = self._router.view.leadership(*state.topic_partition)
        assert leadership is not None
        epoch = state.tried_epoch = leadership.leader_epoch
        known = session.rows.get(key)
        if known is not None and known.fetch_offset == state.fetch_offset and known.current_leader_epoch == epoch:
            return None
        row = FetchPartition(
            topic_id=key.topic_id,
            partition=key.partition,
            current_leader_epoch=epoch,
            fetch_offset=Offset(state.fetch_offset),
            max_bytes=self._settings.max_partition_fetch_bytes,
        )
        session.ask(key, row)
        return row

    def _rack(self, node: NodeId, states: list[PartitionFetch]) -> str:
        """The rack id to send. Empty if the leader must serve the fetch instead of redirecting it."""
        rack = self._settings.client_rack
        if not rack or any(state.preferred == node for state in states):
            return rack
        now = self._loop.time()
        return "" if any(state.leader_only_until > now for state in states) else rack

    def _dialled(self, node: NodeId, states: list[PartitionFetch], error: RaftKafkaError | None) -> None:
        self._busy.discard(node)
        if error is not None:
            for state in states:
                self._turn_away(state, node)
                self._hold_back(state)
        self.wake()

    def _listens_again(self, node: NodeId) -> None:
        self._busy.discard(node)
        if not self._stopped:
            self.wake()

    # Answers

    def _answered(self, sent: _Request, answer: Response | RaftKafkaError) -> None:
        asked = sent.asked
        self._busy.discard(sent.node)
        self._awaited_answers.discard(sent)
        for state, _ in asked.values():
            state.in_flight = False
        if self._stopped:
            return
        session = self._sessions[sent.node]
        if isinstance(answer, FetchResponse):
            if answer.throttle_time_ms:
                # The broker mutes a throttled connection (KIP-219), so a request would only time out.
                self._busy.add(sent.node)
                self._loop.call_later(answer.throttle_time_ms / 1000, self._listens_again, sent.node)
            if answer.error_code is not ErrorCode.NONE:
                session.answered(answer)
                if answer.error_code not in _ASK_WHOLE:
                    self._unanswered(sent, ApiError(answer.error_code))
            elif self._fits(sent, answer):
                session.answered(answer)
                self._take_all(sent, answer)
            else:
                self._unanswered(sent, ProtocolError("the response does not match the request"))
        elif isinstance(answer, ApiError) and not answer.code.retriable:
            session.lost()
            for state, _ in asked.values():
                self.fail(state, answer)
        elif isinstance(answer, RaftKafkaError):
            self._unanswered(sent, answer)
        else:
            self._unanswered(sent, ProtocolError("the response does not match the request"))
        self.wake()

    @staticmethod
    def _fits(sent: _Request, answer: FetchResponse) -> bool:
        """Whether the response has all requested partitions, or a subset of them within a fetch session."""
        if sent.whole and len(answer.partitions) != len(sent.asked):
            return False
        return all((each.topic_id, each.partition) in sent.asked for each in answer.partitions)

    def _take_all(self, sent: _Request, answer: FetchResponse) -> None:
        silent = dict(sent.asked) if len(answer.partitions) < len(sent.asked) else {}
        for partition in answer.partitions:
            key = TopicIdPartition(partition.topic_id, partition.partition)
            silent.pop(key, None)
            state, generation = sent.asked[key]
            if state.generation == generation:
                if partition.error_code is ErrorCode.KAFKA_STORAGE_ERROR:
                    self._router.unreadable.refused(sent.channel, state.topic_partition)
                self._take(state, partition, sent.node)
        for state, generation in silent.values():
            if state.generation == generation:
                state.failures = 0

    def _unanswered(self, sent: _Request, error: RaftKafkaError) -> None:
        _log.debug("fetch without an answer: %s", error)
        if not isinstance(error, ApiError):
            sent.channel.abort()
        self._sessions[sent.node].lost()
        self._router.request_update()
        for state, _ in sent.asked.values():
            self._turn_away(state, sent.node)
            self._hold_back(state)

    def _leads(self, node: NodeId, state: PartitionFetch) -> bool:
        leadership = self._router.view.leadership(*state.topic_partition)
        return leadership is not None and leadership.leader == node

    def _turn_away(self, state: PartitionFetch, node: NodeId) -> None:
        """Fall back to the leader if `node` was the preferred replica."""
        if state.preferred == node:
            state.back_to_leader(until=self._loop.time() + LEADER_ONLY_S)

    def _take(self, state: PartitionFetch, answer: FetchPartitionResponse, node: NodeId) -> None:
        code = answer.error_code
        if code is ErrorCode.NONE and answer.preferred_read_replica not in (NO_NODE, node):
            state.preferred = answer.preferred_read_replica
            state.preferred_until = self._loop.time() + self._settings.preferred_for_s
        elif code is ErrorCode.NONE:
            state.failures, state.is_sought = 0, False
            # A follower's high watermark lags, so the leader may already have reported a higher one (I7).
            readable = answer.high_watermark
            if self._settings.isolation_level and answer.last_stable_offset >= 0:
                readable = answer.last_stable_offset
            if readable >= state.high_watermark or self._leads(node, state):
                state.high_watermark = readable
            if answer.records:
                self._receive(state, answer.records)
        elif code in (ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.OFFSET_NOT_AVAILABLE) and not self._leads(node, state):
            self._turn_away(state, node)  # the replica lags: ask the leader immediately
        elif code is ErrorCode.OFFSET_OUT_OF_RANGE:
            if not state.buffered:  # otherwise drain the buffer first; the next fetch repeats the error
                self.resets.out_of_range(state)
            else:
                self._hold_back(state)
        elif code.retriable:
            self._turn_away(state, node)
            at_once = False
            if code is not ErrorCode.OFFSET_NOT_AVAILABLE:
                at_once = self._router.hint(
                    answer.topic_id, answer.partition, answer.current_leader, answer.current_leader_epoch
                )
            self._hold_back(state, at_once=at_once)
        else:
            self.fail(state, ApiError(code, str(state.topic_partition)))

    def _receive(self, state: PartitionFetch, records: memoryview | bytes) -> None:
        try:
            received = receive(records, state.fetch_offset, check_crcs=self._settings.check_crcs)
        except CorruptionError as error:
            self.fail(state, ApiError(ErrorCode.CORRUPT_MESSAGE, f"{state.topic_partition}: {error}"))
            return
        if received is None:
            self._hold_back(state)
            return
        state.buffered.add(received)
        state.fetch_offset = received.next_offset
        self._filled[state] = None
        self.arrived.set()

    def fail(self, state: PartitionFetch, error: ApiError) -> None:
        """Store an error to raise once the application has read the buffered records."""
        state.error = error
        self.arrived.set()

    def _hold_back(self, state: PartitionFetch, *, at_once: bool = False) -> None:
        state.failures += 1
        delay_s = 0.0 if at_once else self._settings.backoff.delay_s(state.failures, self._random)
        state.not_before = self._loop.time() + delay_s
        leadership = self._router.view.leadership(*state.topic_partition)
        if leadership is not None and not at_once:
            state.tried_epoch = leadership.leader_epoch

    def _leader_moved(self, state: PartitionFetch) -> bool:
        leadership = self._router.view.leadership(*state.topic_partition)
        return leadership is not None and leadership.leader_epoch > state.tried_epoch

    def _on_update(self) -> None:
        """A refresh came in: partitions with a new leader need not wait any longer."""
        for state in self.states.values():
            if self._leader_moved(state):
                state.not_before = 0.0
                state.preferred = NO_NODE
            code = self._router.view.error(state.topic_partition.topic)
            if code is not ErrorCode.NONE and not code.retriable and state.error is None:
                self.fail(state, ApiError(code, f"topic {state.topic_partition.topic!r}"))
        self.wake()

    # Positions

    def found(self) -> None:
        """Called after positions have been set."""
        self.arrived.set()
        self.wake()

    def _looked_up(self, states: list[PartitionFetch]) -> None:
        self.resets.looked_up(states)
        self.found()
