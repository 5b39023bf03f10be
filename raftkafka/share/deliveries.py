"""The records of one partition in one share group: which are locked, which may be delivered, and which are given up.

Layer 1, pure; nothing here pauses. Only unfinished records take memory: a record below `next_offset` that is in no span
is finished. Invariants: a record has one holder, and only the holder's acknowledgement counts (S2). A finished record
never returns (S3). With a dead-letter topic, only `archive` finishes a record that has failed (S8).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from math import inf
from typing import Final, NamedTuple

from raftkafka.model.api.share_fetch import AcknowledgementBatch, AcknowledgeType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import MemberId
from raftkafka.model.settings.values import ShareGroupSettings
from raftkafka.share.acknowledgements import runs
from raftkafka.share.spans import Span, Spans, State

OVERSHOOT_MAX: Final = 2_000
"""How many records a delivery may add to finish a batch. This bounds the spans, and with them every step."""
DELIVERY_SPANS_MAX: Final = 500
"""A delivery ends with this many spans, however many records the fetch asks for."""

_AVAILABLE, _ACQUIRED, _WAITING, _REJECTED = State.AVAILABLE, State.ACQUIRED, State.WAITING, State.REJECTED
_ACCEPT, _RELEASE = AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE
_REJECT, _RENEW = AcknowledgeType.REJECT, AcknowledgeType.RENEW
"""Looking up an enum member costs ten times as much as reading a global."""


class Acquired(NamedTuple):
    first: int
    last: int
    deliveries: int


@mutable
class Delivery:
    """What one fetch acquires from one partition. `left` is how many more records it takes."""

    member_id: MemberId
    left: int
    finishes_batches: bool
    acquired: list[Acquired]
    spans: int = 0

    def add(self, span: Span) -> None:
        self.spans += 1
        self.left = self.left - span.size if self.spans < DELIVERY_SPANS_MAX else 0
        rows = self.acquired
        if rows and rows[-1].last + 1 == span.first and rows[-1].deliveries == span.deliveries:
            rows[-1] = Acquired(rows[-1].first, span.last, span.deliveries)
        else:
            rows.append(Acquired(span.first, span.last, span.deliveries))


class Deliveries:
    """The attributes are read-only. `version` rises with each change that must be stored, and `due_s` is a lower bound
    for the time at which `expire` has work. `outcomes` counts records by what has happened to them. A test cluster
    sets `watch` to hear of each such outcome, and of each span that is archived.
    """

    def __init__(self, next_offset: int, spans: Iterable[Span] = (), outcomes: Counter[str] | None = None) -> None:
        self.next_offset = next_offset
        self.spans = Spans()
        for span in spans:
            self.spans.append(span)
        self.version = 0
        self.due_s = inf
        self.outcomes = Counter() if outcomes is None else outcomes
        self.watch: Callable[[str, Span], None] | None = None

    @property
    def start_offset(self) -> int:
        for span in self.spans:
            return span.first
        return self.next_offset

    @property
    def letters_due(self) -> int:
        return self.spans.count(State.REJECTED) + self.spans.count(State.EXHAUSTED)

    # Delivering

    def room(self, settings: ShareGroupSettings) -> int:
        """How many new records may be delivered. The limit counts unfinished records, however far apart they are."""
        return settings.partition_max_record_locks - self.spans.records

    def wanted(self, first: int, end: int, settings: ShareGroupSettings) -> range | None:
        """The first offsets from `first` to below `end` that may be delivered."""
        if self.spans.count(_AVAILABLE):
            for span in self.spans.touching(first, end - 1):
                if span.state is _AVAILABLE:
                    return range(max(first, span.first), min(end, span.last + 1))
        new, room = self.next_offset, self.room(settings)
        return range(new, min(end, new + room)) if first <= new < end and room > 0 else None

    def acquire(
        self,
        delivery: Delivery,
        offsets: range,
        batch_end: Callable[[int], int],
        settings: ShareGroupSettings,
        now_s: float,
    ) -> None:
        """Lock records among `offsets`. `batch_end` gives the last offset of the batch that contains an offset."""

        def last_of(first: int, count: int, last: int) -> int:
            least = min(last, first + count - 1)
            return min(last, batch_end(least), least + OVERSHOOT_MAX) if delivery.finishes_batches else least

        spans, due_s = self.spans, now_s + settings.record_lock_duration_ms / 1000
        touched = spans.touching(offsets.start, offsets.stop - 1) if spans.count(_AVAILABLE) else ()
        for span in [each for each in touched if each.state is _AVAILABLE]:
            allowed = _allowed_together(span, settings.delivery_count_limit)
            if delivery.left <= 0 or (allowed is not None and delivery.acquired):
                delivery.left = 0
                return
            first = max(offsets.start, span.first)
            last = last_of(first, delivery.left, min(offsets.stop - 1, span.last))
            (taken,) = spans.cut(first, last if allowed is None else min(last, first + allowed - 1))
            spans.set_state(taken, _ACQUIRED, due_s, delivery.member_id)
            taken.deliveries += 1
            self._delivered(delivery, taken)
            if allowed is not None:
                delivery.left = 0
        if (count := min(delivery.left, self.room(settings))) > 0 and (first := self.next_offset) in offsets:
            last = last_of(first, count, offsets.stop - 1)
            spans.append(taken := Span(first, last, _ACQUIRED, 1, last - first + 1, delivery.member_id, due_s))
            self.next_offset = last + 1
            self._delivered(delivery, taken)

    def _delivered(self, delivery: Delivery, span: Span) -> None:
        self.due_s = min(self.due_s, span.due_s)
        delivery.add(span)

    def take_back(self, delivery: Delivery) -> None:
        """The member never gets this delivery, so it does not count."""
        for first, last, deliveries in delivery.acquired:
            for span in self.spans.cut(first, last):
                if span.state is _ACQUIRED and (span.holder, span.deliveries) == (delivery.member_id, deliveries):
                    self.spans.set_state(span, _AVAILABLE)
                    span.deliveries -= 1

    def skip(self, offsets: range) -> None:
        """The log has nothing to deliver at these offsets: they are deleted, compacted, aborted or markers."""
        if self.spans.count(_AVAILABLE) or self.spans.count(_WAITING):
            for span in self.spans.cut(offsets.start, offsets.stop - 1):
                if span.state is _AVAILABLE or span.state is _WAITING:
                    self.spans.remove(span)
                    self.version += 1
        if self.next_offset in offsets:
            self.next_offset = offsets.stop
            self.version += 1

    # Ending deliveries

    def acknowledge(
        self, member_id: MemberId, batches: Sequence[AcknowledgementBatch], settings: ShareGroupSettings, now_s: float
    ) -> None:
        """Apply all batches, which have passed `check_form`, or none. As in Kafka, offsets below the start are ignored.

        Raises:
            ApiError: INVALID_RECORD_STATE, INVALID_REQUEST.
        """
        finished: list[Span] = []
        renewed_s = now_s + settings.record_lock_duration_ms / 1000
        for span, kind in self.spans.cut_all(self._held_runs(member_id, batches, settings)):
            if kind is _RENEW:
                span.due_s = renewed_s
                self.due_s = min(self.due_s, renewed_s)
            elif kind is _RELEASE:
                self._release(span, "released", settings, now_s)
            elif kind is _REJECT:
                self.version += 1
                self._give_up(span, _REJECTED, settings)
            else:
                finished.append(span)
                if kind is _ACCEPT:
                    self._count("accepted", span)
        self.version += len(finished)
        self.spans.remove_all(finished)

    def _held_runs(
        self, member_id: MemberId, batches: Sequence[AcknowledgementBatch], settings: ShareGroupSettings
    ) -> list[tuple[int, int, AcknowledgeType]]:
        found: list[tuple[int, int, AcknowledgeType]] = []
        start, previous, held_to = self.start_offset, -1, -1
        ahead = self.spans.touching(batches[0].first_offset if batches else 0, self.next_offset)
        for batch in batches:
            offset, last = batch.first_offset, batch.last_offset
            if last < start:
                continue
            if last >= self.next_offset and self.spans:
                raise ApiError(ErrorCode.INVALID_REQUEST, f"Offset {last} has not been delivered.")
            if offset <= previous:
                raise _not_held(offset)
            while held_to < last:
                offset = max(offset, start, held_to + 1)
                for span in ahead:
                    if span.last >= offset:
                        break
                else:
                    raise _not_held(offset)
                if span.first > offset or span.holder != member_id:
                    raise _not_held(offset)
                held_to = span.last
            previous = last
            found += runs(batch, start)
        if not settings.renew_acknowledge_enable and any(kind is _RENEW for _, _, kind in found):
            raise ApiError(ErrorCode.INVALID_RECORD_STATE, "share.renew.acknowledge.enable is false for this group.")
        return found

    def release_all(self, member_id: MemberId, settings: ShareGroupSettings, now_s: float) -> None:
        for span in [each for each in self.spans if each.holder == member_id]:
            self._release(span, "abandoned", settings, now_s)

    def expire(self, settings: ShareGroupSettings, now_s: float) -> None:
        """End the locks and back-offs that are due."""
        for span in [each for each in self.spans if 0 < each.due_s <= now_s]:
            if span.state is _ACQUIRED:
                self._release(span, "timed_out", settings, now_s)
            else:
                self.spans.set_state(span, _AVAILABLE)
        self.due_s = min([each.due_s for each in self.spans if each.due_s], default=inf)

    def _release(self, span: Span, outcome: str, settings: ShareGroupSettings, now_s: float) -> None:
        self.version += 1
        self._count(outcome, span)
        if span.deliveries >= settings.delivery_count_limit:
            self._give_up(span, State.EXHAUSTED, settings)
        elif settings.retry_backoff_ms:
            longest_ms = max(settings.retry_backoff_ms, settings.retry_backoff_max_ms)
            due_s = now_s + min(settings.retry_backoff_ms << (span.deliveries - 1), longest_ms) / 1000
            self.spans.set_state(span, _WAITING, due_s)
            self.due_s = min(self.due_s, due_s)
        else:
            self.spans.set_state(span, _AVAILABLE)

    def _give_up(self, span: Span, state: State, settings: ShareGroupSettings) -> None:
        self._count("rejected" if state is _REJECTED else "exhausted", span)
        if settings.dead_letter_topic:
            self.spans.set_state(span, state)
        else:
            self.spans.remove(span)

    def _count(self, outcome: str, span: Span) -> None:
        self.outcomes[outcome] += span.size
        if self.watch is not None:
            self.watch(outcome, span)

    # Dead letters

    def failed(self) -> list[Span]:
        """Copies of the spans that wait for their letters."""
        return [each.copy() for each in self.spans if each.state >= _REJECTED]

    def archive(self, first: int, last: int) -> None:
        """The letters of these failed records are committed."""
        for span in self.spans.cut(first, last):
            self.spans.remove(span)
            if self.watch is not None:
                self.watch("archived", span)
        self.version += 1


def _not_held(offset: int) -> ApiError:
    return ApiError(ErrorCode.INVALID_RECORD_STATE, f"The member does not hold offset {offset}.")


def _allowed_together(span: Span, limit: int) -> int | None:
    """How many records of a span one fetch may get, and then no others. None if there is no such limit.

    One record may crash each worker that gets it. As in Kafka, its neighbours are spared: from half the delivery limit
    on, each delivery has half as many records, and the last attempt is made alone.
    """
    if limit > 2 and span.deliveries >= limit - 1:
        return 1
    halvings = span.deliveries - max(2, (limit + 1) // 2) + 1
    return max(1, span.together >> halvings) if halvings > 0 else None
