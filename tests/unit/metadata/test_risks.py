"""`assess` names what has stopped and what would stop, and its predictions come true."""

from __future__ import annotations

from itertools import combinations, product

import pytest

from raftkafka.metadata.risks import NAMES_MAX, ClusterFacts, PartitionFacts, TopicFacts, assess
from raftkafka.model.api.cluster import DescribeQuorumResponse, QuorumReplica
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.risks import RiskKind
from raftkafka.model.slices import PAUSE

GIB = 1 << 30
ROOMY, TIGHT, FULL = (DiskRoom(100 * GIB, free * GIB, (100 - free) * GIB) for free in (50, 5, 0))
ALL = (0, 1, 2)


def topic(replicas=ALL, isr=None, least=2, name="orders", **move):
    return TopicFacts(name, least, [PartitionFacts(replicas, replicas if isr is None else isr, **move)])


def assessed(
    *topics, voters=ALL, crashed=(), replaced=(), disks=(), silent=(), behind=(), leader=0, fenced=frozenset(), **more
):
    def members(ids):
        return tuple(
            QuorumReplica(node_id=each, log_end_index=int(each not in behind), connected=each not in crashed)
            for each in ids
        )

    observers = members([*replaced, *set(ALL) - set(voters)])
    return assess(
        ClusterFacts(
            brokers=set(ALL),
            fenced=fenced,
            quorum=DescribeQuorumResponse(
                leader_id=leader, commit_index=1, voters=members(voters), observers=observers
            ),
            disks={each: [ROOMY] for each in ALL if each not in (*crashed, *silent)} | dict(disks),
            topics=topics,
            **more,
        )
    )


@pytest.mark.parametrize(
    ("given", "cluster", "risks", "verdicts"),
    [
        (topic(), {}, "", "safe safe safe"),
        (topic((1,)), {}, "single_replica:replicate", "safe lasting safe"),
        (topic((1,)), {"leaving": {2}}, "single_replica:add_brokers", "safe lasting safe"),
        (topic((0, 1)), {}, "too_few_replicas:replicate", "lasting lasting safe"),
        (topic(least=3), {}, "too_few_replicas:add_brokers", "lasting lasting lasting"),
        (topic(isr=(0, 1)), {}, "at_min_isr:catch_up", "wait wait safe"),
        (topic(isr=(0, 1), least=1), {}, "under_replicated:catch_up", "safe safe safe"),
        (topic(isr=(0, 1), least=1, adding=(2,)), {}, "", "safe safe safe"),
        (topic(isr=(0, 1), least=3), {}, "below_min_isr:catch_up", "wait wait safe"),
        (topic(isr=(0,)), {}, "below_min_isr:catch_up last_in_sync:catch_up", "wait safe safe"),
        (topic((1, 0), (0,), adding=(1,)), {}, "last_in_sync:catch_up", "wait safe safe"),
        (topic(isr=()), {}, "no_leader:elect", "safe safe safe"),
        (topic((2,), ()), {"fenced": {2}}, "no_leader:start_nodes node_down:start_nodes", "safe safe safe"),
        (
            topic(),
            {"crashed": [2]},
            "missing_vote:start_nodes at_min_isr:start_nodes node_down:start_nodes",
            "wait wait safe",
        ),
        (topic(), {"replaced": [2]}, "missing_vote:restore_vote", "wait wait safe"),
        (topic(), {"replaced": [2], "voters": range(5)}, "voter_without_vote:restore_vote", "safe safe safe"),
        (topic(), {"voters": [0]}, "too_few_voters:add_voters", "lasting safe safe"),
        (topic(), {"voters": [0, 1]}, "too_few_voters:add_voters", "lasting lasting safe"),
        (topic(), {"leader": -1}, "no_controller:check_network", "wait wait wait"),
        (topic(), {"disks": {2: [TIGHT]}}, "disk_without_room:free_disk", "safe safe safe"),
        (topic(), {"disks": {2: [FULL]}}, "at_min_isr:free_disk disk_without_room:free_disk", "wait wait safe"),
        (topic(), {"disks": {2: [ROOMY, None]}}, "disk_offline:repair_disk", "safe safe safe"),
        (
            topic(least=1),
            {"disks": {2: [FULL]}, "behind": [2]},
            "missing_vote:free_disk disk_without_room:free_disk",
            "wait wait safe",
        ),
        (topic(least=1), {"behind": [2]}, "", "safe safe safe"),
        (topic(), {"silent": [2]}, "disks_unchecked:check_network", "safe safe safe"),
        (topic(), {"has_all_topics": False}, "topics_unchecked:grant", "wait wait wait"),
    ],
)
def test_each_state_has_its_risks_remedies_and_verdicts(given, cluster, risks, verdicts):
    found = assessed(given, **cluster)
    assert [f"{each.kind}:{each.action}" for each in found.risks] == risks.split()
    assert [found.verdict(each) for each in ALL] == verdicts.split()
    assert found.healthy == (not risks)
    assert all(each.summary.endswith(".") and each.remedy.endswith(".") for each in found.risks)


@pytest.mark.long
def test_a_node_may_stop_exactly_if_nothing_has_stopped_afterwards():
    def works(found):
        return all(each.kind.severity != "stopped" for each in found.risks)

    sets = [each for size in (1, 2, 3) for each in combinations(ALL, size)]
    for replicas, isr, voters, least, node in product(sets, sets, sets, (1, 2, 3), ALL):
        given = topic(replicas, isr, least)
        if set(isr) <= set(replicas) and works(before := assessed(given, voters=voters)):
            assert (before.verdict(node) == "safe") == works(assessed(given, voters=voters, crashed=[node]))


def test_internal_topics_are_told_apart_and_each_node_gets_its_own_share():
    found = assessed(topic((0,), name="a"), topic((1,), name="b"), topic((1,), name="__transaction_state"))
    assert [each.summary.partition(":")[0] for each in (*found.risks, *found.if_stops(0))] == [
        "If node 0 or 1 stops, reads and writes stop on up to 2 partitions of a, b",
        "If node 1 stops, reads and writes stop on 1 partition of __transaction_state, which transactions need",
        "If node 0 stops, reads and writes stop on 1 partition of a",
    ]


def test_a_large_cluster_gives_a_short_answer_and_pauses():
    wide = TopicFacts("hidden", 1, [PartitionFacts((0,), (0,))] * 5_000, visible=False)
    pauses = []
    token = PAUSE.set(lambda: pauses.append(None))
    try:
        [risk] = assessed(wide, *[topic((0,), name=f"t{each}") for each in range(500)]).risks
    finally:
        PAUSE.reset(token)
    assert (risk.partitions, risk.topic_count, len(risk.topics)) == (5_500, 501, NAMES_MAX)
    assert "hidden" not in risk.topics
    assert len(pauses) >= 5_500


def small(brokers, *topics, disk=ROOMY, **more):
    voters = tuple(QuorumReplica(node_id=each, log_end_index=1, connected=True) for each in range(brokers))
    quorum = DescribeQuorumResponse(leader_id=0, commit_index=1, voters=voters)
    disks = {each: [disk] for each in range(brokers)}
    return assess(ClusterFacts(brokers=set(disks), fenced=set(), quorum=quorum, disks=disks, topics=topics, **more))


def test_only_what_every_single_node_has_is_not_notable():
    alone = topic((0,), least=1)
    assert [each.kind for each in small(1, alone).risks] == ["too_few_voters", "single_replica"]
    assert small(1, alone).notable_risks == ()
    assert [each.kind for each in small(1, alone, disk=TIGHT).notable_risks] == ["disk_without_room"]
    assert [each.kind for each in small(2, alone).notable_risks] == ["too_few_voters", "single_replica"]


def test_a_remedy_lowers_min_insync_replicas_only_where_that_ends_the_risk():
    lowered = 0
    for brokers, count, least, leaving in product((1, 2, 3), (1, 2, 3), (1, 2, 3), (set(), {0})):
        replicas = ALL[: min(count, brokers)]
        for risk in small(brokers, topic(replicas, least=least), leaving=leaving).risks:
            if "lower" in risk.remedy.lower():
                lowered += 1
                assert 1 <= len(replicas) - 1 < least
                after = small(brokers, topic(replicas, least=len(replicas) - 1), leaving=leaving)
                assert not any(each.partitions for each in after.risks)
    assert lowered


@pytest.mark.parametrize(("crashed", "stopped"), [([2], 0), ([1, 2], 1)])
def test_without_a_controller_a_leader_that_is_down_is_not_replaced(crashed, stopped):
    found = assessed(topic(least=1, leader=2), topic(least=1, leader=0), crashed=crashed)
    assert (found.down, found.has_controller) == (set(crashed), not stopped)
    assert (found.partitions_with(RiskKind.NO_LEADER), found.under_replicated) == (stopped, 2)
    assert ("no-quorum" in found.risks[0].remedy) == bool(stopped)
