"""An offset is shown only while the topic in which it was committed exists, and its key then leaves the log."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.groups.effects import GroupLimits
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.live_topics import LiveTopics
from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord
from raftkafka.model.api.committed_offsets import OffsetFetchGroup, OffsetFetchTopic
from raftkafka.model.ids import NO_TOPIC_ID

OLD, NEW = b"o" * 16, b"n" * 16
T0, T1 = ("t", 0), ("t", 1)


def record(topic_id: bytes, partition: int = 0, **fields) -> OffsetRecord:
    value = CommittedOffset(offset=5, commit_timestamp_ms=1, topic_id=topic_id, **fields)
    return OffsetRecord(group_id="g", topic="t", partition=partition, value=value)


def group_with(*, at_takeover: bytes | None = OLD, now: bytes | None = NEW) -> Group:
    before, current = [{} if each is None else {"t": each} for each in (at_takeover, now)]
    return Group("g", GroupLimits(), LiveTopics(lambda: current, before))


def fetched(group: Group, *partitions: int) -> list[tuple[int, int, int]]:
    """The partition, the offset and the error of each row. Without `partitions`, it asks for all topics."""
    topics = (OffsetFetchTopic(name="t", partitions=partitions),) if partitions else None
    answer = group.fetch(OffsetFetchGroup(group_id="g", topics=topics), require_stable=True)
    assert all(topic.partitions for topic in answer.topics)
    return [
        (each.partition, each.committed_offset, each.error_code) for topic in answer.topics for each in topic.partitions
    ]


@pytest.mark.parametrize(
    ("stored", "at_takeover", "now", "is_live"),
    [
        (OLD, OLD, OLD, True),
        (NEW, OLD, NEW, True),
        (NEW, None, NEW, True),
        (OLD, NEW, NEW, False),
        (OLD, OLD, None, False),
        (NO_TOPIC_ID, OLD, OLD, True),
        (NO_TOPIC_ID, OLD, NEW, False),
        (NO_TOPIC_ID, None, NEW, False),
        (NO_TOPIC_ID, None, None, False),
    ],
)
def test_every_reader_sees_only_live_offsets(stored, at_takeover, now, is_live):
    group = group_with(at_takeover=at_takeover, now=now)
    group.offsets.apply(record(stored))
    assert (group.offsets.get(*T0) is not None, len(list(group.offsets))) == (is_live, is_live)
    assert (fetched(group), fetched(group, 0)) == (([(0, 5, 0)], [(0, 5, 0)]) if is_live else ([], [(0, -1, 0)]))
    assert (group.offsets.corrections([T0, T1]) == [(T0, None)]) is not is_live


def test_releasing_the_ids_of_the_takeover_changes_no_verdict_on_the_topics_that_need_them():
    current = {"same": OLD, "recreated": NEW, "other": OLD, "later": OLD}
    live = LiveTopics(lambda: current, dict.fromkeys([*current, "deleted"], OLD))
    live.keep_only(["same", "recreated", "deleted", "later"])
    current["later"] = NEW
    live.forget({"later", "unknown"})
    assert [live.ids(each) for each in ("same", "recreated", "deleted", "later")] == [
        (OLD, NO_TOPIC_ID),
        (NEW,),
        (),
        (NEW,),
    ]
    assert live._at_takeover == {"same": OLD}


def test_the_partitions_of_one_name_are_judged_one_by_one():
    group = group_with()
    group.offsets.apply(record(OLD, 0), record(NEW, 1))
    assert (fetched(group), group.offsets.corrections([T0, T1])) == ([(1, 5, 0)], [(T0, None)])


def test_a_transaction_from_before_the_recreation_neither_blocks_nor_sets_an_offset():
    group = group_with()
    group.offsets.hold(7, [record(OLD)])
    assert (fetched(group), fetched(group, 0)) == ([], [(0, -1, 0)])
    assert (group.offsets.topics, group.offsets.corrections(group.offsets.places_in("t"))) == ({"t"}, [(T0, None)])
    group.offsets.end_transaction(7, commits=True)
    assert fetched(group) == []


@pytest.mark.parametrize("commits", [True, False])
def test_a_dead_offset_gets_its_tombstone_only_if_no_transaction_replaces_it(commits):
    group = group_with()
    group.offsets.apply(record(OLD))
    group.offsets.hold(7, [record(NEW)])
    assert group.offsets.corrections([T0]) == []
    group.offsets.end_transaction(7, commits=commits)
    assert (fetched(group), group.offsets.corrections([T0])) == (([(0, 5, 0)], []) if commits else ([], [(T0, None)]))


def test_a_dead_offset_in_a_transaction_costs_no_live_one():
    group = group_with()
    group.offsets.hold(7, [record(OLD)])
    group.offsets.apply(record(NEW))
    assert group.offsets.corrections([T0]) == []
    group.offsets.end_transaction(7, commits=True)
    assert fetched(group) == [(0, 5, 0)]


def test_no_correction_follows_a_record_in_flight():
    group = group_with(at_takeover=NEW)
    group.offsets.apply(record(OLD, 0), record(NO_TOPIC_ID, 1))
    group.offsets.appended([record(NEW, 0), record(NEW, 1)])
    assert group.offsets.corrections([T0, T1]) == []


def test_an_offset_gets_its_id_only_if_that_replaces_no_transaction_and_loses_no_expiry():
    group = group_with(at_takeover=NEW)
    group.offsets.apply(record(NO_TOPIC_ID, 0), record(NO_TOPIC_ID, 1, expire_timestamp_ms=9))
    group.offsets.hold(7, [record(NEW)])
    assert group.offsets.corrections([T0, T1]) == [(T1, record(NEW, 1, expire_timestamp_ms=9).value)]
    group.offsets.end_transaction(7, commits=False)
    assert group.offsets.corrections([T0]) == [(T0, replace(record(NO_TOPIC_ID).value, topic_id=NEW))]
