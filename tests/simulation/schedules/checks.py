"""Judges the history of each record."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from tests.simulation.schedules.history import Cancellation, Fate, ScheduleHistory, Sent

HELD_UP: Final = "held up"
"""The rule that a due record waits for no other record. The scenario checks it at one moment."""
LEFTOVERS: Final = "leftovers"
"""The rule that nothing waits in the end, and that retention then deletes the schedule's records."""


def violations(history: ScheduleHistory) -> list[str]:
    """At most two for each invariant."""
    found: dict[str, list[str]] = defaultdict(list)
    for sent in history.sent.values():
        for rule, text in (*_refusals(sent), *_times(sent), *_copies(sent, history)):
            found[rule].append(f"{rule}: {sent.key!r} at {sent.partition}@{sent.offset} {text}")
    found["D2"] += [f"D2: the target has the unknown key {key!r}" for key in history.strangers]
    return [each for texts in found.values() for each in texts[:2]]


def _refusals(sent: Sent) -> Iterator[tuple[str, str]]:
    is_accepted = sent.offset is not None or bool(sent.appends)
    if sent.fate is Fate.FORBIDDEN and is_accepted:
        yield "D5", "is accepted from a writer without WRITE on the target"
    if sent.fate is Fate.MALFORMED and is_accepted:
        yield "D6", "is accepted in a batch with a malformed time"
    if sent.fate is Fate.UNCOMMITTED and sent.appends:
        yield "D1", "is delivered without a commit"
    if sent.cancellation is Cancellation.CONFIRMED and sent.appends:
        yield "D3", "is delivered although it is cancelled"


def _times(sent: Sent) -> Iterator[tuple[str, str]]:
    if sent.appends and (early_ms := sent.due_ms - sent.appends[0].at_ms) > 0:
        yield "D7", f"is delivered {early_ms} ms early"
    if any(each.is_from_closed_schedule for each in sent.appends):
        yield "D8", "is delivered by a standby or an unfinished restore"
    if sent.must_arrive and sent.denied_ms is not None and sent.denied_ms < sent.due_ms:
        yield "D3", "cannot be cancelled although it waits"
    if sent.must_arrive and sent.deleted is not None:
        host, deleted_ms = sent.deleted
        if not sent.appends or sent.appends[0].at_ms > deleted_ms:
            yield "D4", f"is deleted on {host} while it waits"


def _copies(sent: Sent, history: ScheduleHistory) -> Iterator[tuple[str, str]]:
    if len(sent.copies) > 1:
        yield "D2", f"arrives {len(sent.copies)} times"
    if any(each != sent.value for each in sent.copies):
        yield "D2", "arrives with another value"
    if sent.is_dropped and any(each.topic_id not in history.deleted_targets for each in sent.appends):
        yield "D9", "arrives in a later topic of its target's name"
    went_with_target = any(each.topic_id in history.deleted_targets for each in sent.appends)
    if history.is_complete and sent.must_arrive and not sent.copies and not went_with_target:
        yield "D2", "never arrives"
