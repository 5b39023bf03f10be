"""The records of one partition in one share group: which are locked, which may be delivered, and which are given up.

Pure; nothing here pauses. Only unfinished records take memory: a record below `next_offset` that is in no span
is finished. Invariants: a record has one holder, and only the holder's acknowledgement counts (S2). A finished record
never returns (S3). With a dead-letter topic, only `archive` finishes a record that has failed (S8). A record that leaves
without an acceptance or a dead letter is noted in `lost`. Only its holder or the time ends the lock of a serial record (S11).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from math import inf

from raftkafka.coordinators.rules.shares.acknowledgements import claims_locks, has_renewal, held_runs
from raftkafka.coordinators.rules.shares.allowance import Allowance
from raftkafka.coordinators.rules.shares.delivery import Delivery, allowed_together, caution_of
from raftkafka.coordinators.rules.shares.keys import Doubt, Keys
from raftkafka.coordinators.rules.shares.losses import Loss, Losses, Lost
from raftkafka.coordinators.rules.shares.spans import Span, Spans, State
from raftkafka.model.api.share_fetch import AcknowledgementBatch, AcknowledgeType, Caution
from raftkafka.model.backup import UNUSED_OFFSETS_MIN
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import MemberId
from raftkafka.model.job_keys import JobKeys
from raftkafka.model.rates import Rate
from raftkafka.settings.values import ShareGroupSettings

_AVAILABLE, _ACQUIRED, _WAITING, _REJECTED = State.AVAILABLE, State.ACQUIRED, State.WAITING, State.REJECTED
_BLOCKED = State.BLOCKED
_UNHELD = (_AVAILABLE, _WAITING, _BLOCKED)
_ACCEPT, _RELEASE = AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE
_REJECT, _RENEW = AcknowledgeType.REJECT, AcknowledgeType.RENEW
_START, _RETURN = AcknowledgeType.START, AcknowledgeType.RETURN
"""Looking up an enum member costs ten times as much as reading a global."""
_UNUSED_STRETCH_MIN = UNUSED_OFFSETS_MIN // 2
"""A restore leaves its unused offsets in stretches of at least this size. They never had jobs, so they are no loss."""


class Deliveries:
    """The attributes are read-only. `version` rises with each change that must be stored, and `due_s` is a lower bound
    for the time at which `expire` has work. `outcomes` counts records by what has happened to them. A test cluster
    sets `watch` to hear of each such outcome, and of each span that is archived or lost.

    The loader sets `held_below`: an earlier leader may have delivered the records below this offset.
    """

    def __init__(self, next_offset: int, spans: Iterable[Span] = (), outcomes: Counter[str] | None = None) -> None:
        self.next_offset = next_offset
        self.spans = Spans()
        for span in spans:
            self.spans.append(span)
        self.version = 0
        self.due_s = inf
        self.losses = Losses()
        self.lost: dict[Loss, Lost] = {}
        self.outcomes = Counter() if outcomes is None else outcomes
        self.watch: Callable[[str, Span], None] | None = None
        self.held_below: float = 0
        self.keys: Keys | None = None
        self.allowance: Allowance | None = None
        self._ended: list[range] = []
        """The records whose keys are not passed on yet."""

    @property
    def start_offset(self) -> int:
        for span in self.spans:
            return span.first
        return self.next_offset

    @property
    def letters_due(self) -> int:
        return self.spans.count(State.REJECTED) + self.spans.count(State.EXHAUSTED)

    # The topic's configs

    def obey_keys(self, settings: ShareGroupSettings, now_s: float, *, is_enabled: bool) -> None:
        if is_enabled and self.keys is None:
            doubt = Doubt(self.held_below, now_s + settings.record_lock_duration_ms / 1000)
            self.keys = Keys(self.spans, self.next_offset, doubt)
        elif not is_enabled and self.keys is not None:
            self.keys.close()
            self.keys = None

    def obey_rate(self, rate: Rate | None, now_s: float) -> None:
        if rate is None:
            self.allowance = None
            return
        if self.allowance is None:
            self.allowance = Allowance(rate)
            if self.held_below:  # the earlier leader may just have used its allowance
                self.allowance.charge(rate.records, now_s)
        self.allowance.rate = rate
        self.due_s = min(self.due_s, self.allowance.due_s)

    def is_unread(self, offset: int) -> bool:
        """Whether an offset that is `wanted` needs `read_keys` first."""
        return self.keys is not None and self.spans.first_available(offset, offset) is None

    def read_keys(self, offsets: range, found: Mapping[int, JobKeys], settings: ShareGroupSettings) -> None:
        """`found` has the serial and unique records among these offsets. Does nothing unless they have the first unread one."""
        keys, room = self.keys, self.room(settings)
        if keys is None or room <= 0 or (first := keys.unread(self.next_offset)) is None or first not in offsets:
            return
        if self.next_offset in offsets:
            self.spans.append_blocked(self.next_offset, offsets.stop - 1)
            self.next_offset = offsets.stop
        self.version += 1
        for span in keys.read(offsets, found, room):
            self._count("accepted", span)
        self._pass_keys_on()

    def _end(self, span: Span) -> None:
        if self.keys is not None:
            self._ended.append(range(span.first, span.last + 1))

    def _pass_keys_on(self) -> None:
        """It splits spans, so it comes after the step that has ended records."""
        if self.keys is not None:
            ended, self._ended = self._ended, []
            self.keys.pass_on(ended)
            self.due_s = min(self.due_s, self.keys.due_s)

    # Delivering

    def room(self, settings: ShareGroupSettings) -> int:
        """How many new records may be delivered. The limit counts unfinished records, however far apart they are,
        except for those that wait for their keys.
        """
        return settings.partition_max_record_locks - self.spans.records + self.spans.count(_BLOCKED)

    def wanted(self, first: int, end: int, settings: ShareGroupSettings) -> range | None:
        """The first offsets from `first` to below `end` that may be delivered, or whose keys must be read."""
        if self.allowance is not None and self.allowance.left <= 0:
            return None
        if (span := self.spans.first_available(first, end - 1)) is not None:
            return range(max(first, span.first), min(end, span.last + 1))
        new = self.next_offset if self.keys is None else self.keys.unread(self.next_offset)
        room = self.room(settings)
        return range(new, min(end, new + room)) if new is not None and first <= new < end and room > 0 else None

    def waiting(self, end: int) -> int:
        """How many offsets below `end` wait for a member."""
        return self.spans.count(_AVAILABLE) + max(0, end - self.next_offset)

    def first_waiting(self, end: int) -> int | None:
        """The first offset below `end` that is available, or will be after its back-off or the earlier records of its key."""
        first = self.next_offset
        if self._has_unheld():
            first = next(each.first for each in self.spans if each.state in _UNHELD)
        return first if first < end else None

    def _has_unheld(self) -> bool:
        count = self.spans.count
        return bool(count(_AVAILABLE) or count(_WAITING) or count(_BLOCKED))

    def is_held_by(self, member_id: MemberId, offset: int) -> bool:
        return any(span.holder == member_id for span in self.spans.touching(offset, offset))

    def is_suspect(self, offset: int, settings: ShareGroupSettings) -> bool:
        span = self.spans.first_available(offset, offset) if offset < self.next_offset else None
        return span is not None and caution_of(span, settings.delivery_count_limit) is Caution.ALONE

    def acquire(
        self,
        delivery: Delivery,
        offsets: range,
        batch_end: Callable[[int], int],
        settings: ShareGroupSettings,
        now_s: float,
    ) -> None:
        """Lock records among `offsets`. `batch_end` gives the last offset of the batch that contains an offset."""
        if self.allowance is None:
            self._acquire(delivery, offsets, batch_end, settings, now_s)
            return
        delivery.left, delivery.spare = min(delivery.left, self.allowance.left), 0
        locked = self.spans.count(_ACQUIRED)
        self._acquire(delivery, offsets, batch_end, settings, now_s)
        if records := self.spans.count(_ACQUIRED) - locked:
            delivery.charge = delivery.charge or self.allowance.charge(0, now_s)
            delivery.charge.records += records
            self.due_s = min(self.due_s, self.allowance.due_s)

    def _acquire(
        self,
        delivery: Delivery,
        offsets: range,
        batch_end: Callable[[int], int],
        settings: ShareGroupSettings,
        now_s: float,
    ) -> None:
        def last_of(first: int, count: int, last: int) -> int:
            least = min(last, first + count - 1)
            finished = min(last, batch_end(least)) if delivery.spare else least
            if finished - least <= delivery.spare:
                return finished
            return least + delivery.spare if delivery.is_bulk else least

        spans, due_s = self.spans, now_s + settings.record_lock_duration_ms / 1000
        first, limit = offsets.start, settings.delivery_count_limit
        while (
            first < min(offsets.stop, self.next_offset)
            and (span := spans.first_available(first, offsets.stop - 1)) is not None
        ):
            allowed, caution = allowed_together(span, limit), caution_of(span, limit)
            is_joined = delivery.acquired or (delivery.has_company and allowed == 1)
            if delivery.left <= 0 or (allowed is not None and is_joined):
                delivery.left = 0
                return
            first = max(first, span.first)
            last = last_of(first, delivery.left, min(offsets.stop - 1, span.last))
            (taken,) = spans.cut(first, last if allowed is None else min(last, first + allowed - 1))
            spans.set_state(taken, _ACQUIRED, due_s, delivery.member_id)
            taken.deliveries += 1
            self._delivered(delivery, taken, caution)
            first = taken.last + 1
            if allowed is not None:
                delivery.left = 0
        count = min(delivery.left, self.room(settings)) if self.keys is None else 0
        if count > 0 and (first := self.next_offset) in offsets:
            last = last_of(first, count, offsets.stop - 1)
            spans.append(taken := Span(first, last, _ACQUIRED, 1, last - first + 1, delivery.member_id, due_s))
            self.next_offset = last + 1
            self._delivered(delivery, taken, Caution.NONE)

    def _delivered(self, delivery: Delivery, span: Span, caution: Caution) -> None:
        self.due_s = min(self.due_s, span.due_s)
        span.is_reserved = delivery.reserves
        delivery.add(span, caution)

    def lock_until(self, delivery: Delivery, due_s: float) -> None:
        """Set the end of the locks that this delivery still has."""
        for span in self._locked_by(delivery):
            span.due_s = due_s
        self.due_s = min(self.due_s, due_s)

    def note_acquired(self, delivery: Delivery, end: int) -> None:
        """Follows `acquire` at once. `end` is the end offset of the records that may be delivered."""
        if self.keys is not None and self.keys.uniques:
            for each in delivery.acquired:
                self.keys.uniques.delivered(range(each.first, each.last + 1), end)

    def note_left(self, delivery: Delivery, now_s: float) -> None:
        """The records leave for their member now."""
        if delivery.charge is not None and self.allowance is not None:
            delivery.charge.at_s = now_s
            self.due_s = min(self.due_s, self.allowance.due_s)

    def take_back(self, delivery: Delivery) -> None:
        """The member never gets this delivery, so it does not count."""
        if delivery.charge is not None:
            delivery.charge.records = 0
        for span in self._locked_by(delivery):
            self._undeliver(span)

    def _locked_by(self, delivery: Delivery) -> Iterator[Span]:
        for first, last, deliveries, _ in delivery.acquired:
            for span in self.spans.cut(first, last):
                if span.state is _ACQUIRED and (span.holder, span.deliveries) == (delivery.member_id, deliveries):
                    yield span

    def _undeliver(self, span: Span) -> None:
        self.spans.set_state(span, _AVAILABLE)
        span.deliveries -= 1

    def skip(self, offsets: range, loss: Loss | None = None) -> None:
        """The log has nothing to deliver at these offsets: they are deleted, compacted, aborted or markers. With `loss`,
        those that the group has not finished count as lost.
        """
        if self.keys is not None:
            self.keys.pass_over(offsets, self.next_offset)
        if self._has_unheld():
            for span in self.spans.cut(offsets.start, offsets.stop - 1):
                if span.state in _UNHELD:
                    self.spans.remove(span)
                    self.version += 1
                    self._lose(loss, span)
                    self._end(span)
            self._pass_keys_on()
        if self.next_offset in offsets:
            if loss is not Loss.COMPACTED or offsets.stop - self.next_offset < _UNUSED_STRETCH_MIN:
                self._lose(loss, Span(self.next_offset, offsets.stop - 1, _AVAILABLE, 0, 0))
            self.next_offset = offsets.stop
            self.version += 1

    # Ending deliveries

    def acknowledge(
        self, member_id: MemberId, batches: Sequence[AcknowledgementBatch], settings: ShareGroupSettings, now_s: float
    ) -> int:
        """Apply all batches, which have passed `check_form`, or none. As in Kafka, offsets below the start are ignored.
        Returns the number of records on which the member has finished its work.

        Raises:
            ApiError: INVALID_RECORD_STATE, INVALID_REQUEST.
        """
        finished: list[Span] = []
        renewed_s = now_s + settings.record_lock_duration_ms / 1000
        # A member must not take a finished serial record for its own: another one may have the key.
        is_lease = self.keys is not None and claims_locks(batches)
        runs = held_runs(self.spans, range(0 if is_lease else self.start_offset, self.next_offset), member_id, batches)
        if not settings.renew_acknowledge_enable and has_renewal(batches, self.start_offset):
            raise ApiError(ErrorCode.INVALID_RECORD_STATE, "share.renew.acknowledge.enable is false for this group.")
        for span, kind in self.spans.cut_all(runs):
            if kind is _RENEW:
                span.due_s = renewed_s
                self.due_s = min(self.due_s, renewed_s)
                self.version += is_lease  # only a write proves that no successor has loaded the state
            elif kind is _START:
                span.is_reserved = False
            elif kind is _RETURN:
                self._undeliver(span)
            elif kind is _RELEASE:
                span.has_crashed = False
                self._release(span, "released", settings, now_s + _back_off_s(span, settings), now_s)
            elif kind is _REJECT:
                self.version += 1
                self._give_up(span, _REJECTED, settings)
            else:
                finished.append(span)
                if kind is _ACCEPT:
                    self._count("accepted", span)
                else:
                    self._lose(Loss.COMPACTED, span)
        if self.letters_due:
            self._explain(batches)
        self.version += len(finished)
        self.spans.remove_all(finished)
        if self.keys is not None:
            for span in finished:
                self._end(span)
            self._pass_keys_on()
        return sum([last - first + 1 for first, last, kind in runs if _ACCEPT <= kind <= _REJECT])

    def _explain(self, batches: Sequence[AcknowledgementBatch]) -> None:
        """Keep the failures of the records that these batches have just ended. The member has held all their spans."""
        for batch in batches:
            if batch.failure is not None:
                failure = batch.failure.cut()
                for span in self.spans.touching(batch.first_offset, batch.last_offset):
                    if span.state >= _REJECTED:
                        span.failure = failure

    def release_all(
        self, member_id: MemberId, settings: ShareGroupSettings, now_s: float, *, is_crash: bool, pause_s: float = 0.0
    ) -> None:
        """End the member's session. One that the member closes has not failed, so its records need no back-off. They
        still become suspects in the end, because an exception in the application closes its client too.

        Suspects, and records that crash again, wait `pause_s` longer. Each partition chooses another pause, so that the records of one
        dead worker do not meet in the next one.

        The member may still work on a serial record, so that keeps its lock.
        """
        for span in [each for each in self.spans if each.holder == member_id]:
            if self.keys is not None and self.keys.lanes.heads(range(span.first, span.last + 1)):
                continue
            is_late = 2 * span.deliveries >= settings.delivery_count_limit
            if is_crash:
                self._crash(span, "abandoned", settings, now_s, pause_s if is_late or span.has_crashed else 0.0)
            elif span.is_reserved:
                self._undeliver(span)
            else:
                span.has_crashed |= is_late
                self._release(span, "abandoned", settings, now_s + pause_s * is_late, now_s)
        self._pass_keys_on()

    def _crash(self, span: Span, outcome: str, settings: ShareGroupSettings, now_s: float, pause_s: float) -> None:
        span.has_crashed = True
        if span.is_reserved:
            self.version += 1
            self._undeliver(span)
        else:
            self._release(span, outcome, settings, now_s + _back_off_s(span, settings) + pause_s, now_s)

    def expire(self, settings: ShareGroupSettings, now_s: float) -> None:
        """End the locks and back-offs that are due."""
        for span in [each for each in self.spans if 0 < each.due_s <= now_s]:
            if span.state is _ACQUIRED:
                self._crash(span, "timed_out", settings, now_s, 0.0)
            else:
                self.spans.set_state(span, _AVAILABLE)
        self.due_s = min([each.due_s for each in self.spans if each.due_s], default=inf)
        if self.keys is not None:
            self.keys.expire(now_s)
            self._pass_keys_on()
        if self.allowance is not None:
            self.allowance.expire(now_s)
            self.due_s = min(self.due_s, self.allowance.due_s)

    def _release(self, span: Span, outcome: str, settings: ShareGroupSettings, due_s: float, now_s: float) -> None:
        self.version += 1
        self._count(outcome, span)
        if span.deliveries >= settings.delivery_count_limit:
            self._give_up(span, State.EXHAUSTED, settings)
        elif due_s > now_s:
            self.spans.set_state(span, _WAITING, due_s)
            self.due_s = min(self.due_s, due_s)
        else:
            self.spans.set_state(span, _AVAILABLE)

    def _give_up(self, span: Span, state: State, settings: ShareGroupSettings) -> None:
        self._count("rejected" if state is _REJECTED else "exhausted", span)
        self._end(span)
        if settings.dead_letter_topic:
            self.spans.set_state(span, state)
        else:
            self.spans.remove(span)
            self._lose(Loss.REJECTED if state is _REJECTED else Loss.EXHAUSTED, span)

    def _count(self, outcome: str, span: Span) -> None:
        self.outcomes[outcome] += span.size
        if self.watch is not None:
            self.watch(outcome, span)

    # Losses

    def _lose(self, loss: Loss | None, span: Span) -> None:
        if loss is not None:
            self.lost[loss] = Lost(span.size, span.first, span.last).joined(self.lost.get(loss))
            if self.watch is not None:
                self.watch(loss.outcome, span)

    def losses_at(self, now_ms: int) -> Losses:
        """With those that are not booked yet."""
        losses = self.losses
        for loss, lost in self.lost.items():
            losses = losses.plus(loss, lost.records, now_ms)
        return losses

    def book_losses(self, now_ms: int) -> dict[Loss, Lost]:
        """Move `lost` into `losses`, and return it. This must precede the next snapshot, so that one write has both the
        records' end and their count.
        """
        booked, self.losses, self.lost = self.lost, self.losses_at(now_ms), {}
        return booked

    # Dead letters

    def failed(self, limit: int | None = None) -> list[Span]:
        """Copies of the first spans that wait for their letters."""
        return list(islice((each.copy() for each in self.spans if each.state >= _REJECTED), limit))

    def archive(self, first: int, last: int, *, has_letters: bool = True) -> None:
        """The letters of these failed records are committed, or the group no longer has a topic for them."""
        for span in self.spans.cut(first, last):
            self.spans.remove(span)
            if not has_letters:
                self._lose(Loss.LETTER_CANCELED, span)
            elif self.watch is not None:
                self.watch("archived", span)
        self.version += 1


def _back_off_s(span: Span, settings: ShareGroupSettings) -> float:
    longest_ms = max(settings.retry_backoff_ms, settings.retry_backoff_max_ms)
    return min(settings.retry_backoff_ms << (span.deliveries - 1), longest_ms) / 1000
