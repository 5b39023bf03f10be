"""The keys that a group's offsets have in the log: committed, in flight, or in a transaction."""

from __future__ import annotations

import pytest

from raftkafka.coordinators.rules.groups.effects import GroupLimits
from raftkafka.coordinators.rules.groups.offsets import CommittedOffsets
from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord
from raftkafka.coordinators.rules.groups.table import GroupTable

T0, T1, U0 = ("t", 0), ("t", 1), ("u", 0)


def record(place, offset: int | None = 5) -> OffsetRecord:
    value = None if offset is None else CommittedOffset(offset=offset, commit_timestamp_ms=1)
    return OffsetRecord(group_id="g", topic=place[0], partition=place[1], value=value)


def visible(offsets: CommittedOffsets) -> dict:
    found = {place: value.offset for place, value in offsets}
    assert len(offsets) == len(found)
    return found


@pytest.fixture
def offsets() -> CommittedOffsets:
    return CommittedOffsets()


def test_each_kind_of_key_keeps_the_group_and_is_covered_by_a_deletion():
    kinds = {
        "committed": (lambda each: each.apply(record(T0)), False),
        "in flight": (lambda each: each.appended([record(T0)]), True),
        "in a transaction": (lambda each: each.hold(7, [record(T0)]), True),
        "dead": (lambda each: (each.apply(record(T0)), each.cancel("t")), False),
    }
    for name, (make, is_changing) in kinds.items():
        offsets = CommittedOffsets()
        make(offsets)
        assert (bool(offsets), offsets.places, offsets.is_changing(*T0)) == (True, [T0], is_changing), name
        assert [offsets.has(*each) for each in (T0, T1, U0)] == [True, False, False], name


def test_a_key_is_listed_and_counted_once(offsets):
    offsets.apply(record(U0), record(T1), record(T0), record(T0, 6))
    offsets.appended([record(T0)])
    offsets.hold(7, [record(T0)])
    assert sorted(offsets.places) == [T0, T1, U0]
    assert list(visible(offsets).items()) == [(T0, 6), (T1, 5), (U0, 5)]


def test_a_tombstone_removes_only_its_key_and_the_last_one_leaves_nothing(offsets):
    offsets.apply(record(T0), record(T1), record(U0))
    offsets.apply(record(T0, None), record(T0, None), record(("v", 0), None))
    assert visible(offsets) == {T1: 5, U0: 5}
    offsets.apply(record(T1, None), record(U0, None))
    assert not offsets


def test_an_offset_is_in_flight_until_each_of_its_appends_is_settled(offsets):
    offsets.appended([record(T0), record(T1)])
    offsets.appended([record(T0)])
    for settled, left in ((T0, [T0, T1]), (T0, [T1]), (T1, [])):
        offsets.settled([record(settled)])
        assert (sorted(offsets.places), bool(offsets)) == (left, bool(left))


def test_a_partition_is_undecided_until_its_last_transaction_ends(offsets):
    for producer_id in (7, 8):
        offsets.hold(producer_id, [record(T0)])
    for producer_id, is_open in ((9, True), (7, True), (8, False)):
        offsets.end_transaction(producer_id, commits=False)
        assert (offsets.is_changing(*T0), bool(offsets)) == (is_open, is_open)


def test_a_later_commit_leaves_the_partition_undecided_but_a_deletion_does_not(offsets):
    offsets.hold(7, [record(T0), record(T1), record(U0)])
    offsets.apply(record(T0, 9), record(T1, None))
    assert (offsets.is_changing(*T0), offsets.has(*T1)) == (True, False)
    offsets.hold(8, [record(T1, 8)])
    offsets.end_transaction(7, commits=True)
    assert (visible(offsets), offsets.is_changing(*T1)) == ({T0: 9, U0: 5}, True)


def test_a_deletion_takes_an_offset_out_of_all_open_transactions(offsets):
    for producer_id in (7, 8):
        offsets.hold(producer_id, [record(T0)])
    offsets.apply(record(T0, None))
    for producer_id in (7, 8):
        offsets.end_transaction(producer_id, commits=True)
    assert not offsets


def test_a_transaction_does_not_bring_back_a_cancelled_offset(offsets):
    offsets.hold(7, [record(T0)])
    offsets.cancel("t")
    offsets.end_transaction(7, commits=True)
    assert (list(offsets), offsets.corrections([T0])) == ([], [(T0, None)])


def test_a_view_has_only_the_wanted_topics_and_hides_only_undecided_offsets(offsets):
    offsets.apply(record(T0), record(T1), record(U0))
    offsets.hold(7, [record(T1), record(("v", 0))])
    value = record(T0).value
    for require_stable, second in ((True, None), (False, value)):
        with offsets.view({"t", "unknown"}, require_stable=require_stable) as view:
            assert view == {"t": {0: value, 1: second}}


def test_a_view_stays_as_it_was_when_a_later_one_opens_and_closes(offsets):
    offsets.apply(record(T0), record(U0))
    offsets.hold(7, [record(("v", 0))])
    with offsets.view(None, require_stable=True) as view:
        with offsets.view({"u"}, require_stable=False):
            pass
        offsets.apply(record(T0, 6), record(("v", 0)), record(("w", 0)))
        assert view == {"t": {0: record(T0).value}, "u": {0: record(U0).value}, "v": {0: None}}


# The table of groups


@pytest.fixture
def table() -> GroupTable:
    return GroupTable(GroupLimits())


def test_a_transaction_of_any_producer_id_ends_in_all_its_groups_that_still_exist(table):
    gone, first, second = map(table.made, ("gone", "first", "second"))
    for group in (gone, first, second):
        table.commit(group, [record(T0)], 0)
    table.commit(first, [record(T1)], 1)
    table.forget(gone)
    assert visible(first.offsets) == {}
    table.end_transaction(0, commits=True)
    table.end_transaction(1, commits=False)
    assert [visible(each.offsets) for each in table] == [{T0: 5}, {T0: 5}]


def test_forgetting_a_group_spares_a_new_one_of_its_name(table):
    old = table.made("g")
    table.forget(old)
    new = table.made("g")
    table.forget(old)
    assert (old in table, new in table, len(table)) == (False, True, 1)


def test_a_released_table_is_empty(table):
    table.commit(table.made("g"), [record(T0)])
    table.release()
    assert len(table) == 0
