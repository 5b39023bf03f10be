"""Which requests may commit and fetch the offsets of a consumer group (G3)."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.consumer.commits import why_not_commit, why_not_fetch
from raftkafka.coordinators.rules.groups.records import OffsetRecord
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetFetchGroup
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.consumer.groups import TOPICS, by_name, classic_member, group_of, held, member

E = ErrorCode
HOLDING = held("a0@2 a1@4 d0@2", revoking="b0@3", epoch=5)


def mixed_group():
    return group_of(member("new", HOLDING), classic_member("old", HOLDING), epoch=6)


def commit(group, member_id, epoch, places="a0", *, instance=None, in_transaction=False, knows_epochs=True):
    request = OffsetCommit(
        group_id="g", generation_id=epoch, member_id=member_id, group_instance_id=instance, topics=()
    )
    records = [OffsetRecord(group_id="g", topic=name, partition=index, value=None) for name, index in by_name(places)]
    return why_not_commit(group, request, records, TOPICS, in_transaction=in_transaction, knows_epochs=knows_epochs)


def test_an_older_epoch_commits_only_partitions_that_the_member_has_held_since():
    group = mixed_group()
    rows = [
        (5, "a0 c0 d0", True),
        (6, "a0", False),
        (6, "", False),
        (2, "a0", True),
        (1, "a0", False),
        (4, "a0 a1", True),
        (3, "a0 a1", False),
        (3, "b0", True),
        (2, "b0", False),
        (4, "b1", False),
        (4, "c0", False),
        (4, "d0", False),
        (-1, "a0", False),
    ]
    for epoch, places, is_allowed in rows:
        codes = [
            commit(group, "new", epoch, places),
            commit(group, "new", epoch, places, in_transaction=True),
            commit(group, "old", epoch, places),
        ]
        refusals = [E.STALE_MEMBER_EPOCH, E.ILLEGAL_GENERATION, E.ILLEGAL_GENERATION]
        assert codes == ([E.NONE] * 3 if is_allowed else refusals), (epoch, places)


def test_a_commit_from_outside_needs_an_empty_group():
    assert commit(group_of(), "", -1) is commit(group_of(), "any", -1) is E.NONE
    assert commit(group_of(), "", 0) is E.UNKNOWN_MEMBER_ID
    assert commit(mixed_group(), "", -1) is commit(mixed_group(), "stranger", 5) is E.UNKNOWN_MEMBER_ID


def test_a_transaction_is_not_checked_only_if_it_names_no_member_at_all():
    group = mixed_group()
    assert commit(group, "", -1, in_transaction=True) is E.NONE
    for member_id, epoch, instance in (("stranger", -1, None), ("", 5, None), ("", -1, "i")):
        assert commit(group, member_id, epoch, instance=instance, in_transaction=True) is E.UNKNOWN_MEMBER_ID


def test_a_member_with_the_consumer_protocol_needs_a_version_that_knows_epochs():
    group = mixed_group()
    assert commit(group, "new", 5, knows_epochs=False) is E.UNSUPPORTED_VERSION
    assert commit(group, "new", 5, knows_epochs=False, in_transaction=True) is E.NONE
    assert commit(group, "old", 5, knows_epochs=False) is E.NONE


def test_a_dead_group_asks_every_committer_to_retry():
    for group, member_id, epoch in ((group_of(), "", -1), (mixed_group(), "new", 5)):
        group.die()
        assert commit(group, member_id, epoch) is E.COORDINATOR_NOT_AVAILABLE


def test_a_fetch_names_no_member_or_a_member_with_its_current_epoch():
    rows = [
        (None, -1, E.NONE),
        (None, 0, E.UNKNOWN_MEMBER_ID),
        ("", -1, E.UNKNOWN_MEMBER_ID),
        ("stranger", 5, E.UNKNOWN_MEMBER_ID),
        ("new", 5, E.NONE),
        ("old", 5, E.NONE),
        ("new", -1, E.STALE_MEMBER_EPOCH),
        ("new", 4, E.STALE_MEMBER_EPOCH),
        ("new", 6, E.STALE_MEMBER_EPOCH),
        ("old", 4, E.ILLEGAL_GENERATION),
    ]
    for member_id, epoch, code in rows:
        wanted = OffsetFetchGroup(group_id="g", member_id=member_id, member_epoch=epoch)
        assert why_not_fetch(mixed_group(), wanted) is code, (member_id, epoch)
