"""Offsets that producers commit in transactions: when they take effect, and what is reported meanwhile."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.effects import GroupLimits
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.offsets import CommittedOffsets
from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord
from raftkafka.model.api.committed_offsets import OffsetFetchGroup, OffsetFetchTopic
from raftkafka.model.errors import ErrorCode


def record(offset: int) -> OffsetRecord:
    return OffsetRecord(
        group_id="g", topic="t", partition=0, value=CommittedOffset(offset=offset, commit_timestamp_ms=1)
    )


def standing(offsets: CommittedOffsets) -> int | None:
    found = offsets.get("t", 0)
    return None if found is None else found.offset


def test_they_count_once_the_transaction_is_committed() -> None:
    offsets = CommittedOffsets()
    offsets.hold(7, [record(5)])
    assert standing(offsets) is None
    offsets.end_transaction(7, commits=True)
    assert standing(offsets) == 5
    offsets.hold(7, [record(9)])
    offsets.end_transaction(7, commits=False)
    assert standing(offsets) == 5


def test_the_newest_record_counts_whichever_transaction_ends_last() -> None:
    offsets = CommittedOffsets()
    offsets.hold(7, [record(5)])
    offsets.hold(8, [record(6)])
    offsets.end_transaction(8, commits=True)
    offsets.end_transaction(7, commits=True)
    assert standing(offsets) == 6
    offsets.hold(7, [record(8)])
    offsets.apply(record(9))
    offsets.end_transaction(7, commits=True)
    assert standing(offsets) == 9


def test_a_newer_record_of_an_open_transaction_stays() -> None:
    offsets = CommittedOffsets()
    offsets.hold(7, [record(5)])
    offsets.hold(8, [record(6)])
    offsets.end_transaction(7, commits=True)
    assert standing(offsets) == 5
    offsets.end_transaction(8, commits=True)
    assert standing(offsets) == 6


def test_a_consumer_that_wants_stable_offsets_waits_for_the_first_one_too() -> None:
    group = Group("g", GroupLimits())
    group.offsets.hold(7, [record(5)])
    for topics in (None, (OffsetFetchTopic(name="t", partitions=(0,)),)):
        [topic] = group.fetch(OffsetFetchGroup(group_id="g", topics=topics), require_stable=True).topics
        assert [each.error_code for each in topic.partitions] == [ErrorCode.UNSTABLE_OFFSET_COMMIT]
    assert group.fetch(OffsetFetchGroup(group_id="g")).topics == ()


def test_open_views_keep_the_offsets_of_their_time() -> None:
    offsets = CommittedOffsets()
    offsets.apply(record(1))
    with offsets.view(None, require_stable=False) as first:
        offsets.apply(record(2))
        with offsets.view({"t"}, require_stable=False) as second:
            offsets.hold(7, [record(3)])
            with offsets.view(None, require_stable=True) as third:
                assert third == {"t": {0: None}}
            offsets.end_transaction(7, commits=True)
            assert standing(offsets) == 3
            offsets.apply(OffsetRecord(group_id="g", topic="t", partition=0, value=None))
            assert second == {"t": {0: record(2).value}}
        assert first == {"t": {0: record(1).value}}
    assert standing(offsets) is None
