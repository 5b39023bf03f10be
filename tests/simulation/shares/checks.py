"""The invariants S1 to S9 of docs/internals/invariants.md. A check reads one partition's history, and yields its violations.

The checks make only these exceptions:

- S1 to S4: A reset of a partition, or the deletion of its offsets, starts these rules afresh.
- S1: With `latest` or `by_duration`, the first fetch chooses the start offset. A partition that is added later starts
  at 0.
- S1, S4: A delivery counts even if its response is lost, so a record can fail although no worker has seen it.
- S1, S3: An acknowledgement may or may not count if it has no response, or an error that names the leader or the
  coordinator.
- S2: A lock begins before the member has the response, and a lost connection ends it without notice. As in Kafka, an
  acknowledgement below the start offset succeeds and has no effect.
- S2, S4, S7: Locks, back-offs and deliveries in progress are not stored. A new leader delivers these records at once,
  and can repeat a count.
- S7: A fetch may exceed the lock limit to finish a batch.
- S8: A failover can repeat a dead letter, and drop the worker's error from it. If the log has removed the record, its
  dead letter lacks the key, the value and the headers.
- S9: As in Kafka, the lag includes markers, aborted records and compacted offsets until a fetch has passed them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice, permutations
from math import inf
from typing import Final

from raftkafka.model import dead_letters
from raftkafka.model.api.share_fetch import AcknowledgeType
from raftkafka.model.errors import ErrorCode
from tests.simulation.shares.evidence import Evidence
from tests.simulation.shares.history import Acknowledged, Call, Delivered, ShareHistory, Stored
from tests.simulation.shares.queue import GROUP, PARTITIONS_MAX, SOURCE_HEADER, TOPIC

A = AcknowledgeType
SHOWN_MAX: Final = 3
"""Of one check in one partition."""


def nothing_lost(of: Evidence) -> Iterator[str]:
    """S1. The scenario checks that all records are finished in the end."""
    for each in of.endings():
        if each.has_failed:
            if not of.has_failed(each):
                yield f"{of.name(each.offset)} counts as failed at {time_of(each.at)} without a reason"
        elif not (
            (each.was is not None and each.was.has_failed)
            or of.was_acknowledged(each, A.ACCEPT, A.GAP)
            or of.has_failed(each)
            or of.is_void(each.offset, each.at)
            or of.precedes_the_group(each)
        ):
            yield f"{of.name(each.offset)} is finished at {time_of(each.at)} without a reason"
    for each in of.delivered():
        is_tombstone = each.offset < len(of.log) and of.log[each.offset].value is None
        if each.value is None and not is_tombstone and not of.is_removable(each.offset, each.call.at):
            yield f"{_delivery(of, each)} lacks the record"


def one_holder(of: Evidence) -> Iterator[str]:
    """S2"""
    for deliveries in of.deliveries.values():
        for one, two in permutations(deliveries, 2):
            # A response may be overtaken, so the counts say which of two concurrent fetches was served first.
            is_later = one.call.at <= two.call.sent_at or (one.number <= two.number and one.call.at <= two.call.at)
            is_tied = two.call.reserves and one.number == two.number and two.call.sent_at < one.call.at
            if is_tied and not _holds(of, two, one.call.at):
                continue  # a reservation repeats its count, so it may have come first
            if is_later and _holds(of, one, two.call.at):
                yield f"{_delivery(of, two)} falls into the lock of {_delivery(of, one)}"
    for ack, offset in of.confirmed(*A):
        is_ignored = any(offset < each.start_offset for each in of.during(ack.call.sent_at, ack.call.at))
        if not is_ignored and not of.may_hold(ack, offset, ack.call.at):
            yield f"{_ack(of, ack, offset)} is confirmed, although the member does not hold the record"
    for ack in of.acks:
        if ack.code is ErrorCode.INVALID_RECORD_STATE and all(
            any(
                each.call.session is ack.call.session
                and each.call.at <= ack.call.sent_at
                and _holds(of, each, ack.call.at, but=ack)
                for each in of.deliveries.get(offset, ())
            )
            for offset in ack.types
        ):
            yield f"{_ack(of, ack, min(ack.types))} is refused, although the member holds its records"


def _holds(of: Evidence, delivery: Delivered, at: float, *, but: Acknowledged | None = None) -> bool:
    """Whether the member has held the record until `at` for certain."""
    return at < _lock_end(of, delivery, but) and of.has_one_leader(delivery.call.sent_at, at)


def _lock_end(of: Evidence, delivery: Delivered, but: Acknowledged | None = None) -> float:
    """The earliest time at which the lock may have ended. It starts after the fetch or the renewal was sent."""
    session, end = delivery.call.session, delivery.call.sent_at + of.rules.lock_s
    for ack in of.acks_of.get(delivery.offset, ()):
        # An acknowledgement that follows a waiting fetch applies to what that fetch has acquired.
        is_earlier = ack.call.at <= delivery.call.at and ack.call.sent_at <= delivery.call.sent_at
        if ack is but or ack.call.session.member != session.member or is_earlier:
            continue
        if ack.types[delivery.offset] is A.START:
            continue
        if ack.types[delivery.offset] is not A.RENEW:
            end = min(end, ack.call.sent_at)
            break
        if ack.code is ErrorCode.NONE and ack.call.session is session and ack.call.at < end:
            end = ack.call.sent_at + of.rules.lock_s
    return min(end, session.alive_at)


def finished_stays(of: Evidence) -> Iterator[str]:
    """S3"""
    for ack, offset in of.confirmed(A.ACCEPT, A.REJECT, A.GAP):
        for each in of.deliveries.get(offset, ()):
            if each.call.sent_at > ack.call.at and not of.was_reset(ack.call.sent_at, each.call.at):
                yield f"{_delivery(of, each)} follows {_ack(of, ack, offset)}"


def counts_rise(of: Evidence) -> Iterator[str]:
    """S4"""
    for old, new in of.steps():
        if new.start_offset < old.start_offset or (new.next_offset or 0) < (old.next_offset or 0):
            yield f"the stored offsets of {of.partition} fall at {time_of(new.at)}"
        for offset, now in new.unfinished.items():
            was = old.unfinished.get(offset, now)
            if old.has_finished(offset) or now.deliveries < was.deliveries or now.has_failed < was.has_failed:
                yield f"the stored state of {of.name(offset)} goes back at {time_of(new.at)}"
    for each in of.delivered():
        stored = [state.unfinished.get(each.offset) for state in of.during(each.call.sent_at, each.call.at)]
        if not min(row.deliveries if row else 0 for row in stored) < each.number <= of.rules.limit:
            yield f"{_delivery(of, each)} has a count that is stored already, or is beyond the limit"
    for deliveries in of.deliveries.values():
        for one, two in permutations(deliveries, 2):
            is_repeated = two.number < one.number + of.has_counted(one, two.call)
            if one.call.at < two.call.sent_at and is_repeated and _is_one_claim(of, one.call, two.call):
                yield f"{_delivery(of, two)} repeats the count of {_delivery(of, one)}"


def _is_one_claim(of: Evidence, first: Call, last: Call) -> bool:
    """Whether the leader has kept the state in its memory between two requests."""
    return len({each.claim for each in of.during(first.sent_at, last.at)}) == 1


def only_committed(of: Evidence) -> Iterator[str]:
    """S5"""
    for each in of.delivered():
        record = of.log[each.offset] if each.offset < len(of.log) else None
        if record is None or record.at > each.call.at or each.value not in (None, record.value) or record.is_marker:
            yield f"{_delivery(of, each)} is no committed record"
        elif of.rules.is_read_committed and (record.is_aborted or record.decided_at > each.call.at):
            yield f"{_delivery(of, each)} is aborted or undecided"


def deposed_is_silent(of: Evidence) -> Iterator[str]:
    """S6"""
    for old, new in of.steps():
        if new.number and (new.claim != old.claim or new.number <= old.number):
            yield f"a state of {of.partition} is stored at {time_of(new.at)} with a void claim or an old number"
        if new.leader_epoch < old.leader_epoch:
            yield f"a deposed leader of {of.partition} stores a state at {time_of(new.at)}"
    for ack, offset in of.confirmed(A.ACCEPT, A.REJECT, A.GAP):
        if not any(_has_ended(each, offset) for each in of.during(ack.call.sent_at, ack.call.at)):
            yield f"{_ack(of, ack, offset)} is confirmed, but not stored"
    stored = [ack for ack in of.acks if ack.code is ErrorCode.NONE and set(ack.types.values()) != {A.START}]
    served = [each.call for each in (*of.delivered(), *stored)]
    for call in dict.fromkeys(served):
        claims = [each for each in of.during(call.sent_at, call.at) if each.claim]
        if call.session.host not in [of.history.leaders.get((of.partition, each.leader_epoch)) for each in claims]:
            yield f"{call.session.host} serves {of.partition} without a claim: {_call(call)}"
    yield from _resets_are_asked_for(of)


def _has_ended(state: Stored, offset: int) -> bool:
    return state.has_finished(offset) or (offset in state.unfinished and state.unfinished[offset].has_failed)


def _resets_are_asked_for(of: Evidence) -> Iterator[str]:
    """Other checks excuse what follows a reset, so each one must be an operator's."""
    asked = [each for each in of.history.resets if each.partition == of.partition]
    stored = [each for each in of.states[1:] if not each.claim]
    for state in stored:
        if not any(each.sent_at < state.at and each.offset == state.next_offset for each in asked):
            yield f"{of.partition} is reset at {time_of(state.at)}, which nobody has asked for"
    for reset in [each for each in asked if each.at < inf]:
        if not any(reset.sent_at < each.at <= reset.at and reset.offset == each.next_offset for each in stored):
            yield f"the reset of {of.partition} at {time_of(reset.at)} is confirmed, but not stored"


def bounded(of: Evidence) -> Iterator[str]:
    """S7. The scenario checks that sessions end. A lock that never ends keeps its record from being finished (S1)."""
    rules = of.rules
    for state in of.states:
        last = max(state.unfinished, default=len(of.log))
        # A fetch may exceed the limit to finish a batch.
        if last < len(of.log) and sum(each < of.log[last].base_offset for each in state.unfinished) >= rules.locks_max:
            yield f"{len(state.unfinished)} records of {of.partition} are unfinished at {time_of(state.at)}"
    for ack, offset in of.confirmed(A.RELEASE) if rules.backoff_s else ():
        deliveries = of.deliveries.get(offset, ())
        # The released delivery decides the back-off. A later one may end with its session, which adds none.
        held = [
            each for each in deliveries if each.call.session is ack.call.session and each.call.at <= ack.call.sent_at
        ]
        number = max(held, key=lambda each: each.call.at).number if held else 1
        backoff_s = min(rules.backoff_s * 2 ** (number - 1), rules.backoff_max_s)
        for each in deliveries:
            is_early = ack.call.at <= each.call.sent_at and each.call.at < ack.call.sent_at + backoff_s
            if is_early and _is_one_claim(of, ack.call, each.call):
                yield f"{_delivery(of, each)} falls into the back-off after {_ack(of, ack, offset)}"


def letters_first(of: Evidence) -> Iterator[str]:
    """S8"""
    rules, letters = of.rules, [each for each in of.history.letters if each.partition == of.partition]
    failures: dict[int, list[float]] = {}
    for each in of.endings() if rules.has_letters else ():
        if each.has_failed:
            failures.setdefault(each.offset, []).append(each.at)
        elif each.was is not None and each.was.has_failed:
            since = failures.get(each.offset, [-inf])[-1]
            if not any(letter.offset == each.offset and since <= letter.at <= each.at for letter in letters):
                yield f"{of.name(each.offset)} is archived at {time_of(each.at)} without a letter"
        elif of.has_failed(each) and not (
            of.was_acknowledged(each, A.ACCEPT, A.GAP) or of.is_void(each.offset, each.at) or each.is_first
        ):
            yield f"{of.name(each.offset)} has failed, and is archived at {time_of(each.at)} without a letter"
    for letter in letters:
        name, headers = f"the letter for {of.name(letter.offset)} at {time_of(letter.at)}", letter.headers
        if min(failures.get(letter.offset, [inf])) > letter.at:
            yield f"{name} is of a record that has not failed"
            continue
        record = of.log[letter.offset]
        wanted = record.value if rules.copies_records else None, record.header
        is_lost = dead_letters.OMITTED in headers and of.is_removable(letter.offset, letter.at)
        is_named = (headers[dead_letters.TOPIC], headers[dead_letters.GROUP]) == (TOPIC.encode(), GROUP.encode())
        if not is_named or ((letter.value, headers.get(SOURCE_HEADER)) != wanted and not is_lost):
            yield f"{name} does not match its record: {letter.value!r}, {headers}"


def lag_is_counted(of: Evidence) -> Iterator[str]:
    """S9"""
    for lag in [each for each in of.history.lags if each.partition == of.partition]:
        counted = [
            (state.start_offset, sum(not state.has_finished(offset) for offset in lag.log))
            if state.next_offset is not None
            else ((0, len(lag.log)) if lag.start_offset == 0 and of.partition in of.history.added else (-1, -1))
            for state in of.during(lag.sent_at, lag.at)
        ]
        if (lag.start_offset, lag.lag) not in counted:
            yield f"{of.partition} starts at {lag.start_offset} with lag {lag.lag} at {time_of(lag.at)}, not {counted}"


CHECKS: Final[tuple[Callable[[Evidence], Iterator[str]], ...]] = (
    nothing_lost,
    one_holder,
    finished_stays,
    counts_rise,
    only_committed,
    deposed_is_silent,
    bounded,
    letters_first,
    lag_is_counted,
)


def violations(history: ShareHistory) -> list[str]:
    partitions = [Evidence(history, each) for each in sorted({*range(PARTITIONS_MAX), *history.logs})]
    found = [
        f"S{number}: {text}"
        for number, check in enumerate(CHECKS, start=1)
        for of in partitions
        for text in islice(check(of), SHOWN_MAX)
    ]
    found += [f"S1: {each}" for each in history.undone] + [f"S7: {each}" for each in history.unbounded]
    return found + [f"unexpected: {each}" for each in history.unexpected[:SHOWN_MAX]]


def time_of(at: float) -> str:
    """As in the story of a seed."""
    return f"{at - 1_000:.4f}"


def _call(call: Call) -> str:
    return f"{call.session.member} at {call.session.host}, {time_of(call.sent_at)} to {time_of(call.at)}"


def _delivery(of: Evidence, delivery: Delivered) -> str:
    return f"delivery {delivery.number} of {of.name(delivery.offset)} ({_call(delivery.call)})"


def _ack(of: Evidence, ack: Acknowledged, offset: int) -> str:
    return f"{ack.types[offset].name} of {of.name(offset)} ({_call(ack.call)})"
