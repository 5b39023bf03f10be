"""The state of a schedule, and the format of its notes."""

from __future__ import annotations

import pytest

from raftkafka.coordinators.rules.schedules.notes import Cancelled, Delivered, Returned, Taken, decode, encode
from raftkafka.coordinators.rules.schedules.state import Schedule

TAKEN = Taken(topic_id=bytes(range(16)), partition=1, producer_id=2, sequence=3, since=4, entries=((5, 6),))


@pytest.mark.parametrize(
    ("note", "key", "value"),
    [
        (TAKEN, b"taken", f"{bytes(range(16)).hex()} {1:08} {2:016} {3:08} {4:016} {5:016} {6:016}"),
        (Cancelled(entry=(5, 6)), b"cancelled", f"{5:016} {6:016}"),
        (Delivered(), b"delivered", ""),
        (Returned(), b"returned", ""),
    ],
)
def test_the_stored_form_of_a_note(note, key, value):
    assert encode(note) == (key, bytes.fromhex(value))
    assert decode(key, bytes.fromhex(value)) == note


@pytest.mark.parametrize(
    ("key", "size"), [(None, 0), (b"other", 16), (b"cancelled", 15), (b"taken", 40), (b"taken", 57)]
)
def test_other_records_are_no_notes(key, size):
    assert decode(key, bytes(size)) is None


def with_records() -> Schedule:
    schedule = Schedule(6)
    schedule.add(6, [5, 9], transaction=None)
    schedule.position = 100
    return schedule


def test_a_taken_record_is_kept_until_it_is_delivered():
    schedule = with_records()
    schedule.apply(TAKEN)
    assert (list(schedule.waiting), schedule.kept_from) == ([(9, 7)], 6)
    schedule.apply(Delivered())
    assert (schedule.taken, schedule.kept_from) == (None, 7)
    schedule.apply(Cancelled(entry=(9, 7)))
    assert schedule.kept_from == 100


@pytest.mark.parametrize(("start", "waiting"), [(6, [(5, 6), (9, 7)]), (7, [(9, 7)])])
def test_returned_records_wait_again_unless_they_are_deleted(start, waiting):
    schedule = with_records()
    schedule.apply(TAKEN)
    schedule.move_start(start)
    schedule.apply(Returned())
    assert (list(schedule.waiting), schedule.taken) == (waiting, None)


@pytest.mark.parametrize(("commits", "waiting"), [(True, [(1, 3), (2, 2)]), (False, [])])
def test_the_records_of_a_transaction_are_kept_and_wait_only_after_its_commit(commits, waiting):
    schedule = Schedule(0)
    schedule.add(2, [2], transaction=7)
    schedule.add(3, [1], transaction=7)
    schedule.add(4, [0], transaction=8)
    schedule.position = 5
    assert (list(schedule.waiting), schedule.kept_from) == ([], 2)
    schedule.end_transaction(7, commits=commits)
    schedule.end_transaction(7, commits=True)
    assert (list(schedule.waiting), schedule.kept_from) == (waiting, 2 if commits else 4)
