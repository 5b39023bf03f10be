"""The records and the results of a commit whose rows fare differently."""

import pytest

from raftkafka.coordinators.rules.groups.commits import check_rows
from raftkafka.model.commit_table import CommitRow, CommitTable, CommitTopic, Stage
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID

E = ErrorCode
UNKNOWN, TOO_LARGE = E.UNKNOWN_TOPIC_OR_PARTITION, E.OFFSET_METADATA_TOO_LARGE
DENIED = E.TOPIC_AUTHORIZATION_FAILED
FOUND_ID = b"n" * 16


def checked(limit=3, *, topic_id=NO_TOPIC_ID, is_outdated=None, transaction=None, **metadata_by_topic) -> CommitTable:
    """Each topic has two partitions, except for `unknown`. The client may not read `denied`."""
    table = CommitTable("g")
    table.transaction = transaction
    for name, texts in metadata_by_topic.items():
        rows = [CommitRow(at, 10 + at, -1, each) for at, each in enumerate(texts)]
        table.add(topic := CommitTopic(name, topic_id, rows))
        if name != "unknown":
            topic.found_id, topic.partition_count = FOUND_ID, 2
        if name == "denied":
            topic.deny(DENIED)
    check_rows(table, metadata_max_bytes=limit, now_ms=1, is_outdated=is_outdated)
    return table


def codes(table: CommitTable) -> dict:
    return {topic.name: [each.error_code for each in topic.partitions] for topic in table.response().topics}


def refused(table: CommitTable, code: ErrorCode, stage: Stage) -> dict:
    table.refuse(code, stage)
    return codes(table)


def test_only_accepted_rows_are_written_and_share_the_outcome_of_the_write():
    table = checked(t=["long", None, None], unknown=["long"], denied=[None])
    assert [(each.topic, each.partition, each.value.offset, each.value.metadata) for each in table.records] == [
        ("t", 1, 11, "")
    ]
    others = {"unknown": [UNKNOWN], "denied": [DENIED]}
    assert codes(table) == {"t": [TOO_LARGE, E.NONE, UNKNOWN]} | others
    assert refused(table, E.NOT_COORDINATOR, Stage.ACCEPTED) == {"t": [TOO_LARGE, E.NOT_COORDINATOR, UNKNOWN]} | others


def test_a_refusal_by_the_group_hides_the_size_of_the_metadata_but_not_an_unknown_topic():
    found = refused(checked(t=["long", None], unknown=[None]), E.ILLEGAL_GENERATION, Stage.FOUND)
    assert found == {"t": [E.ILLEGAL_GENERATION] * 2, "unknown": [UNKNOWN]}


def test_an_error_of_the_coordinator_hides_all_but_a_missing_right():
    found = refused(checked(t=["long", None], unknown=[None], denied=[None]), E.NOT_COORDINATOR, Stage.ADMITTED)
    assert found == {"t": [E.NOT_COORDINATOR] * 2, "unknown": [E.NOT_COORDINATOR], "denied": [DENIED]}


def test_an_outdated_offset_is_not_written_and_a_fenced_client_is_still_told_so():
    def is_outdated(*place):
        return place == (FOUND_ID, 0)

    table = checked(t=[None, None], is_outdated=is_outdated)
    assert [each.partition for each in table.records] == [1]
    assert refused(table, E.NOT_COORDINATOR, Stage.ACCEPTED) == {"t": [UNKNOWN, E.NOT_COORDINATOR]}
    assert refused(table, E.INVALID_PRODUCER_EPOCH, Stage.FOUND) == {"t": [E.INVALID_PRODUCER_EPOCH] * 2}
    by_name = checked(t=[None], is_outdated=is_outdated)
    assert (by_name.reaches_group, by_name.records) == (True, [])
    assert len(checked(t=[None], is_outdated=is_outdated, topic_id=FOUND_ID).records) == 1


def test_an_id_must_be_that_of_the_topic_with_the_name():
    table = checked(t=[None], unknown=[None], topic_id=b"o" * 16)
    assert (codes(table), table.records) == ({"t": [E.UNKNOWN_TOPIC_ID], "unknown": [E.UNKNOWN_TOPIC_ID]}, [])


@pytest.mark.parametrize(
    ("topics", "by_itself", "in_transaction"),
    [
        ({}, True, False),
        ({"t": []}, True, False),
        ({"t": ["long"]}, True, True),
        ({"unknown": [None], "t": [None]}, True, True),
        ({"unknown": [None]}, False, False),
        ({"unknown": [None], "t": []}, False, False),
    ],
)
def test_a_commit_reaches_its_group_unless_all_its_rows_are_refused_before(topics, by_itself, in_transaction):
    assert checked(**topics).reaches_group is by_itself
    assert checked(transaction=object(), **topics).reaches_group is in_transaction


def test_metadata_may_fill_a_string_of_the_record():
    assert codes(checked(99_999, t=["x" * 32_767, "x" * 32_768])) == {"t": [E.NONE, TOO_LARGE]}
