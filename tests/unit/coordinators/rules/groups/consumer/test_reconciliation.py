"""One step of a member towards its target: what it gets, what it must release, and when its epoch rises.

The member has epoch 3 and subscribes to a and b. It has left topic c, and topic d is deleted. The target has epoch 4.
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.groups.consumer.reconciliation import Sign
from raftkafka.coordinators.rules.groups.consumer.values import Kind, MemberState
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.consumer.groups import (
    NOW,
    REBALANCE_S,
    TOPICS,
    at,
    classic_member,
    code_of,
    group_of,
    held,
    matching,
    member,
    overdue,
    partitions,
    shown,
)
from tests.unit.coordinators.rules.groups.pauses import at_first_pause

UNRELEASED, UNREVOKED = MemberState.UNRELEASED, MemberState.UNREVOKED


def step(holding, target, owned=None, *, sign=Sign.DROPPED, other=None, make=member, is_join=False):
    """The next holding, and whether the member's rebalance timeout runs."""
    one = make("m", holding, target)
    group = group_of(one, member("other", other), epoch=4)
    reconcile(group, one, owned, sign=sign, is_join=is_join)
    assert [each.value for each in group.take_records()][-1:] == ([] if one.holding == holding else [one.holding])
    return one.holding, overdue(group, REBALANCE_S) == ["m"]


def reconcile(group, one, owned=None, now=NOW, **options):
    listed = None if owned is None else partitions(owned)
    if listed is not None:
        group.report(one, listed)
    group.reconcile(one, listed, topics=TOPICS, now=now, **options)


def advanced(assigned, **fields):
    return held(assigned, epoch=4, previous=3, **fields), False


def revoking(assigned, taken, **fields):
    return held(assigned, revoking=taken, previous=3, **fields), True


def test_a_member_gets_only_the_partitions_that_no_other_member_holds():
    assert step(held(), "a0 a1") == advanced("a0@4 a1@4", unreported="a0 a1")
    for other in (held("a1"), held(revoking="a1")):
        assert step(held(), "a0 a1 b0", other=other) == advanced("a0@4 b0@4", unreported="a0 b0", state=UNRELEASED)
        assert step(held(), "a1", other=other) == advanced("", state=UNRELEASED)


def test_a_member_that_waits_gets_the_rest_within_its_epoch():
    waiting = held("a0", epoch=4, state=UNRELEASED)
    assert step(waiting, "a0 a1") == (held("a0 a1@4", unreported="a1", epoch=4, previous=4), False)


def test_kept_partitions_keep_the_epoch_of_their_grant_and_stay_unreported():
    assert step(held("a0@2"), "a0") == advanced("a0@2")
    assert step(held("a0@2", unreported="a0"), "a0 a1") == advanced("a0@2 a1@4", unreported="a0 a1")


def test_an_outdated_target_grants_nothing_of_a_topic_that_is_left_or_deleted():
    assert step(held(), "a0 c0 d0") == advanced("a0@4", unreported="a0")


def test_a_regex_subscribes_to_the_topics_that_it_matches():
    one = member("m", held(), "a0 b0 c0", names="a", regex="[c]")
    group = group_of(one, epoch=4)
    group.matches["[c]"] = matching("c")
    reconcile(group, one)
    assert shown(one.holding.assigned) == "a0 c0"


def test_a_member_releases_before_it_gets_anything_or_the_new_epoch():
    for owned in (None, "a0 a1"):
        assert step(held("a0 a1@2"), "a0 b0", owned) == revoking("a0", "a1@2")
        assert step(held("a0", revoking="a1"), "a0 b0", owned) == (held("a0", revoking="a1"), True)
    for before in (held("a0 a1"), held("a0", revoking="a1")):
        assert step(before, "a0 b0", "a0") == advanced("a0 b0@4", unreported="b0")


def test_a_release_counts_only_once_it_is_complete():
    before = held(revoking="a0 a1 b0")
    assert [step(before, "", owned) for owned in ("a0", "b0")] == [(before, True)] * 2


def test_a_second_revocation_follows_the_first_if_the_target_has_shrunk_again():
    assert step(held("a0", revoking="a1"), "", "a0") == revoking("", "a0")


def test_a_released_partition_that_is_back_in_the_target_is_a_new_grant():
    before = held(revoking="a1")
    assert step(before, "a1", "") == advanced("a1@4", unreported="a1")
    assert step(before, "a1", "", other=held("a1")) == advanced("", state=UNRELEASED)


def test_a_partition_is_not_revoked_before_the_member_has_listed_it():
    before = held("a0 a1 b0", unreported="a1")
    for sign in Sign:
        for owned in (None, "", "a0 b0"):
            assert step(before, "a0", owned, sign=sign) == (before, True), (sign, owned)
    assert step(before, "a0", "a0 a1 b0") == revoking("a0", "a1 b0")


def test_an_unlisted_partition_that_stays_delays_no_revocation():
    assert step(held("a0 a1", unreported="a0"), "a0", "a1") == revoking("a0", "a1", unreported="a0")


def test_a_release_counts_although_the_next_revocation_waits_for_a_report():
    before = held("a0", revoking="a1", unreported="a0")
    assert step(before, "", "") == (held("a0", unreported="a0", state=UNREVOKED), True)


def test_an_unlisted_partition_of_a_deleted_topic_is_dropped_at_once():
    for sign in Sign:
        for before in (held("a0 d0", unreported="d0"), held("a0", revoking="d0", unreported="d0")):
            assert step(before, "a0", sign=sign) == advanced("a0"), sign
    assert step(held("a0 d0"), "a0") == revoking("a0", "d0")


def test_an_unlisted_partition_of_a_left_topic_is_revoked_but_stays_held():
    for owned in (None, "a0"):
        assert step(held("a0 c0", unreported="c0"), "a0", owned) == revoking("a0", "c0", unreported="c0")
    assert step(held("c0 c1", unreported="c0"), "", "c1") == revoking("", "c0 c1", unreported="c0")
    assert step(held("c0 c1", unreported="c0"), "", "") == revoking("", "c0", unreported="c0")
    assert step(held("c0 d0", unreported="c0 d0"), "", "") == revoking("", "c0", unreported="c0")


def test_a_doubt_begins_only_if_the_member_will_notice_its_beginning_and_its_end():
    """A full heartbeat may follow a lost response, and only a new epoch shows that the last response has arrived."""
    before = held("c0", unreported="c0")
    assert step(before, "", "", sign=Sign.RESTATED) == (before, True)
    at_target_epoch = replace(before, epoch=4, state=UNRELEASED)
    assert step(at_target_epoch, "", "") == (at_target_epoch, True)


def test_the_heartbeat_decides_about_a_partition_in_doubt():
    before = held("a0", revoking="c0@2 d0", unreported="c0 d0")
    offered_again = held("a0 c0@2 d0", unreported="c0 d0", state=UNREVOKED)
    assert step(before, "a0", sign=Sign.DROPPED) == advanced("a0")
    assert step(before, "a0", sign=Sign.PENDING) == (before, True)
    assert step(before, "a0", sign=Sign.UNCLEAR) == (offered_again, True)
    assert step(before, "a0", "a0", sign=Sign.RESTATED) == (offered_again, True)
    assert step(before, "a0", "a0 c0") == (held("a0", revoking="c0@2 d0", unreported="d0"), True)


def test_a_doubt_waits_for_the_release_of_the_listed_partitions():
    for taken in ("c0 c1", "c0 a0"):
        before = held(revoking=taken, unreported="c0")
        for sign in Sign:
            assert step(before, "", sign=sign) == (before, True), (taken, sign)


def test_a_member_that_joins_again_owns_nothing_and_must_list_all_that_it_keeps():
    assert step(held("a0 a1", unreported="a1"), "a0", "", is_join=True) == advanced("a0", unreported="a0")
    arrived = held("a0", epoch=4)
    assert step(arrived, "a0", "", is_join=True) == (replace(arrived, unreported=partitions("a0")), False)
    assert step(arrived, "a0", "") == (arrived, False)


def test_a_classic_member_never_has_unlisted_partitions():
    assert step(held("a0 a1", unreported="a1"), "a0 b0", "", make=classic_member) == advanced("a0 b0@4")


def test_a_new_subscription_revokes_before_there_is_a_new_target():
    one = member("m", held("a0 b0"), "a0 b0")
    group = group_of(one)
    group.update(one, replace(one.profile, topics=frozenset("a")), None, assignors=("uniform",), now=NOW)
    assert not group.has_arrived(one)
    reconcile(group, one)
    assert (shown(one.holding.revoking), group.has_arrived(one)) == ("b0", False)
    reconcile(group, one, "a0")
    assert (one.holding, group.has_arrived(one)) == (held("a0", previous=3), True)


def test_a_new_subscription_is_compared_again_until_its_unlisted_partitions_are_reported():
    one = member("m", held("a0 b0", unreported="b0"), "a0 b0")
    group = group_of(one)
    group.update(one, replace(one.profile, topics=frozenset("a")), None, assignors=("uniform",), now=NOW)
    reconcile(group, one)
    reconcile(group, one, "a0 b0")
    assert shown(one.holding.revoking) == "b0"


# The rebalance timeout


@pytest.mark.parametrize(
    ("holding", "first", "second", "restarts"),
    [
        (held("a0 a1"), {}, {}, False),
        (held("a0", unreported="a0"), {}, {}, False),
        (held("c0", unreported="c0"), {}, {"sign": Sign.UNCLEAR}, False),
        (held(revoking="c0", unreported="c0"), {"sign": Sign.UNCLEAR}, {"sign": Sign.UNCLEAR}, False),
        (held("a0", unreported="a0"), {}, {"owned": "a0"}, True),
        (held("a0", revoking="a1"), {}, {"owned": "a0"}, True),
        (held("a0", revoking="a1", unreported="a0"), {}, {"owned": ""}, True),
    ],
    ids=["no release", "no report", "an offer", "a new doubt", "a report", "a release", "a release, then a wait"],
)
def test_only_progress_restarts_the_rebalance_timeout(holding, first, second, restarts):
    one = member("m", holding)
    group = group_of(one, epoch=4)
    reconcile(group, one, **first)
    reconcile(group, one, now=at(5), **second)
    ends_s = REBALANCE_S + 5 * restarts
    assert (overdue(group, ends_s - 0.1), overdue(group, ends_s)) == ([], ["m"])


def test_the_rebalance_timeout_stops_once_the_member_owes_nothing():
    for holding in (held("a0"), held("c0", unreported="c0")):
        one = member("m", holding)
        group = group_of(one, epoch=4)
        reconcile(group, one)
        reconcile(group, one, "")
        assert (one.holding.epoch, overdue(group, 1_000)) == (4, [])


# Pauses


def test_a_step_is_refused_if_its_member_changes_during_a_pause():
    changes = {
        "deleted": lambda group, one: group.die(),
        "removed": lambda group, one: group.remove(one, "it leaves", NOW),
        "reported": lambda group, one: group.report(one, partitions("a0")),
        "resubscribed": lambda group, one: group.members.set_profile(one, replace(one.profile, topics=frozenset())),
    }
    for name, change in changes.items():
        one = member("m", held("a0", unreported="a0"), "a0 a1")
        group = group_of(one, epoch=4)
        with at_first_pause(lambda change=change, group=group, one=one: change(group, one)):
            assert code_of(reconcile, group, one) is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, name
        assert (one.holding.epoch, shown(one.holding.assigned)) == (3, "a0"), name


def test_a_step_follows_a_target_that_arrives_during_a_pause():
    one = member("m", held(), "a0")
    group = group_of(one, epoch=5, target_epoch=4)
    with at_first_pause(lambda: group.set_targets(5, [(one, partitions("b1"))], 0, NOW)):
        reconcile(group, one)
    assert one.holding == held("b1@5", unreported="b1", epoch=5, previous=3)
    assert [each.kind for each in group.take_records()] == [Kind.TARGET, Kind.TARGET_EPOCH, Kind.HOLDING]
