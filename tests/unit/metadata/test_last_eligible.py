"""From feature level 14 on, a partition with `min.insync.replicas=1` does not depend on the last replica to restart."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata import election
from raftkafka.metadata.commands import ElectSuccessor
from raftkafka.metadata.election import Log, Rules
from raftkafka.metadata.image import Defaults, PartitionState
from raftkafka.model.errors import ErrorCode

ALL = (1, 2, 3)
WHOLE = PartitionState(index=0, replicas=ALL, isr=ALL, leader=1, leader_epoch=0, partition_epoch=0)


def rules(level=14):
    return Rules.of({"min.insync.replicas": "1"}, Defaults(), level=level)


def restarted(*logs, level=14):
    state = WHOLE
    for node_id, log in enumerate(logs, 1):
        state = election.without(state, node_id, log, rules(level), set(ALL[node_id:]), restarts=True)
    return state


@pytest.mark.parametrize(("level", "elr"), [(13, (3,)), (14, ALL)])
def test_replicas_that_crashed_together_stay_eligible(level, elr):
    assert restarted(*[Log.INTACT] * 3, level=level).elr == elr


def test_a_log_in_doubt_is_not_held():
    assert restarted(Log.GONE, Log.INTACT, Log.DOUBTFUL).elr == (2,)


def test_a_fence_holds_no_elr_but_continues_one():
    assert election.without(WHOLE, 3, Log.INTACT, rules(), {1, 2}).elr == ()
    assert election.without(restarted(Log.INTACT), 3, Log.INTACT, rules(), {2}).elr == (1, 3)


def test_the_elr_lasts_until_the_leader_confirms_its_isr():
    led = election.elected(restarted(*[Log.INTACT] * 3), rules(), {1})
    assert election.replica_lost(led, 1, rules(), set(ALL), level=14).leader == 2
    assert election.changed(led, rules(), isr=(1,), leader=1).elr == ()


def test_a_successor_is_elected_only_in_the_state_in_which_it_was_chosen(cluster):
    cluster.image = replace(cluster.image, feature_level=14)
    topic_id = cluster.create("a", (1, 2))

    def command(**changes):
        epochs = {"partition_epoch": cluster.partition("a").partition_epoch, "broker_epoch": cluster.epoch(2)}
        return replace(ElectSuccessor(topic_id=topic_id, partition=0, node_id=2, is_unclean=False, **epochs), **changes)

    cluster.apply(command(), expect=ErrorCode.ELECTION_NOT_NEEDED)
    cluster.fence(2)
    cluster.apply(command(), expect=ErrorCode.INELIGIBLE_REPLICA)
    cluster.unfence(2)
    cluster.apply(command(node_id=3), expect=ErrorCode.INELIGIBLE_REPLICA)
    cluster.apply(command(partition_epoch=0), expect=ErrorCode.INVALID_UPDATE_VERSION)
    cluster.apply(command(broker_epoch=0), expect=ErrorCode.STALE_BROKER_EPOCH)
    cluster.apply(command())
    after = cluster.partition("a")
    assert (after.leader, after.isr, after.emptied) == (2, (2,), (1,))
