"""The records and the response of an OffsetCommit whose partitions fare differently."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.group.commits import plan_commit, refused_commit
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.errors import ErrorCode

E = ErrorCode
UNKNOWN, TOO_LARGE = E.UNKNOWN_TOPIC_OR_PARTITION, E.OFFSET_METADATA_TOO_LARGE


def request(**metadata_by_topic: list[str | None]) -> OffsetCommit:
    def row(index, metadata):
        return OffsetCommitPartition(partition=index, committed_offset=10 + index, committed_metadata=metadata)

    topics = [
        OffsetCommitTopic(name=name, partitions=tuple(row(*each) for each in enumerate(rows)))
        for name, rows in metadata_by_topic.items()
    ]
    return OffsetCommit(group_id="g", topics=tuple(topics))


def plan(limit: int = 3, **metadata_by_topic):
    def why_not(topic, _):
        return UNKNOWN if topic.name == "unknown" else E.NONE

    return plan_commit(request(**metadata_by_topic), why_not, topic_ids={}, metadata_max_bytes=limit, now_ms=1)


def codes(response) -> dict:
    return {topic.name: [each.error_code for each in topic.partitions] for topic in response.topics}


def test_only_accepted_partitions_are_written_and_share_the_outcome_of_the_write():
    found = plan(t=["long", None], unknown=["long"])
    assert [(each.topic, each.partition, each.value.offset, each.value.metadata) for each in found.records] == [
        ("t", 1, 11, "")
    ]
    for code in (E.NONE, E.NOT_COORDINATOR):
        assert codes(found.stored(code)) == {"t": [TOO_LARGE, code], "unknown": [UNKNOWN]}


def test_a_refusal_by_the_group_hides_the_size_of_the_metadata_but_not_an_unknown_topic():
    response = plan(t=["long", None], unknown=[None]).refused(E.ILLEGAL_GENERATION)
    assert codes(response) == {"t": [E.ILLEGAL_GENERATION] * 2, "unknown": [UNKNOWN]}


def test_an_outdated_offset_is_not_written_and_a_fenced_client_is_still_told_so():
    def planned(asked):
        rules = {"topic_ids": {"t": b"new"}, "metadata_max_bytes": 3, "now_ms": 1}
        return plan_commit(asked, lambda *_: E.NONE, is_outdated=lambda *place: place == (b"new", 0), **rules)

    found = planned(request(t=[None, None]))
    assert [each.partition for each in found.records] == [1]
    assert codes(found.stored(E.NOT_COORDINATOR)) == {"t": [UNKNOWN, E.NOT_COORDINATOR]}
    assert codes(found.refused(E.INVALID_PRODUCER_EPOCH)) == {"t": [E.INVALID_PRODUCER_EPOCH] * 2}
    by_name = request(t=[None])
    assert (planned(by_name).reaches_group, planned(by_name).records) == (True, ())
    assert len(planned(replace(by_name, topics=(replace(by_name.topics[0], topic_id=b"new"),))).records) == 1


def test_a_commit_reaches_its_group_unless_all_its_partitions_are_refused_before():
    rows = [
        ({}, True),
        ({"t": []}, True),
        ({"t": ["long"]}, True),
        ({"unknown": [None], "t": [None]}, True),
        ({"unknown": [None]}, False),
        ({"unknown": [None], "t": []}, False),
    ]
    for topics, expected in rows:
        assert plan(**topics).reaches_group is expected, topics


def test_metadata_may_fill_a_string_of_the_record():
    assert codes(plan(99_999, t=["x" * 32_767, "x" * 32_768]).stored(E.NONE)) == {"t": [E.NONE, TOO_LARGE]}


def test_a_refused_request_has_one_error_for_all_partitions():
    response = refused_commit(request(t=["long", None], u=[None]), E.NOT_COORDINATOR)
    assert codes(response) == {"t": [E.NOT_COORDINATOR] * 2, "u": [E.NOT_COORDINATOR]}
