"""The controller's goals: which requests are refused, and what removing a broker changes in the image."""

from dataclasses import replace

import pytest

from raftkafka.metadata import command_codec, moves, snapshot
from raftkafka.metadata.commands import (
    AlterBrokerConfigs,
    ForgetBroker,
    NameMachine,
    RegisterBroker,
    SetFeatureLevel,
    SetUpkeep,
)
from raftkafka.metadata.decide import upkeep
from raftkafka.metadata.decide.available_brokers import brokers_for
from raftkafka.metadata.image import RETIRED
from raftkafka.metadata.upkeep import NO_UPKEEP, ReturningVoter, Upkeep
from raftkafka.model.api.upkeep import AlterUpkeep, UpkeepAction
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED, FeatureRange

BALANCE, DRAIN, REMOVE, CANCEL = UpkeepAction


@pytest.fixture
def four(cluster):
    cluster.apply(SetFeatureLevel(level=5, replaces=1))
    cluster.start(4)
    cluster.create("t", (1, 2, 3), (2, 3, 1))
    return cluster


def goals(cluster, action, *node_ids, voters=(1, 2, 3), **more):
    request = AlterUpkeep(action=action, node_ids=node_ids, **more)
    return upkeep.requested_goals(cluster.image, request, voters=set(voters), absent=set())


def ask(cluster, action, *node_ids):
    cluster.apply(*upkeep.set_goals(cluster.image, goals(cluster, action, *node_ids)))


@pytest.mark.parametrize(
    ("action", "node_ids", "more", "code"),
    [
        (BALANCE, (1,), {}, ErrorCode.INVALID_REQUEST),
        (BALANCE, (), {"throttled_rate": -1}, ErrorCode.INVALID_REQUEST),
        (DRAIN, (), {}, ErrorCode.INVALID_REQUEST),
        (DRAIN, (9,), {}, ErrorCode.BROKER_ID_NOT_REGISTERED),
        (CANCEL, (-1,), {}, ErrorCode.BROKER_ID_NOT_REGISTERED),
        (DRAIN, (3, 4), {}, ErrorCode.INVALID_REPLICATION_FACTOR),
        (DRAIN, (1, 2, 3, 4), {}, ErrorCode.INVALID_REQUEST),
        (REMOVE, (1,), {"voters": [1]}, ErrorCode.INVALID_REQUEST),
    ],
)
def test_a_goal_that_cannot_be_reached_is_refused(four, action, node_ids, more, code):
    with pytest.raises(ApiError) as refused:
        goals(four, action, *node_ids, **more)
    assert refused.value.code is code


def test_a_balance_is_refused_while_a_broker_is_down_unless_it_is_leaving(four):
    four.fence(4)
    with pytest.raises(ApiError, match="Broker 4 is down"):
        goals(four, BALANCE)
    ask(four, DRAIN, 4)
    assert goals(four, BALANCE).balancing


def test_a_cancelled_balance_does_not_start_again_by_itself(four):
    ask(four, BALANCE)
    ask(four, CANCEL)
    aim = moves.Aim.of(four.image, set())
    assert not upkeep.automatic_goals(four.image.upkeep, aim, is_settled=True).balancing
    ask(four, DRAIN, 4)
    ask(four, CANCEL, 4)
    assert upkeep.automatic_goals(four.image.upkeep, aim, is_settled=True).balancing


def test_goals_are_replaced_only_if_they_are_unchanged(four):
    ask(four, DRAIN, 4)
    four.apply(SetUpkeep(replaces=NO_UPKEEP, upkeep=Upkeep(balancing=True)), expect=ErrorCode.INVALID_UPDATE_VERSION)
    assert four.image.upkeep == Upkeep(draining=(4,))


def test_no_move_begins_for_a_partition_that_has_changed_or_has_no_leader(four):
    four.create("alone", (3,))
    ask(four, DRAIN, 3)
    planned = moves.plan(four.image, moves.Aim.of(four.image, set()), {})
    four.fence(3)
    four.reassign("t", (3, 2, 4), index=1)
    throttle, move = upkeep.decide_moves(four.image, planned, throttled_rate=7).commands
    assert len(planned) == 3
    assert (throttle.upkeep.throttled_rate, move.topic_id, move.partition) == (7, four.image.topic_ids["t"], 0)
    assert moves.survey(four.image, moves.Aim.of(four.image, set()), {}).obstacle == "a leader of alone-0 to copy from"


def test_a_topic_that_is_refused_because_of_a_drain_says_so(four):
    ask(four, DRAIN, 4)
    with pytest.raises(ApiError, match=r"available brokers: 3\. Brokers that are drained .* do not count: 4\."):
        brokers_for(four.image, 4)


def test_a_broker_is_forgotten_with_its_configs_and_goals_but_never_with_a_replica(four, check_image):
    four.apply(AlterBrokerConfigs(node_id=4, configs={"log.retention.ms": "5"}))
    ask(four, REMOVE, 4)
    four.apply(ForgetBroker(node_id=3, epoch=four.epoch(3)), expect=ErrorCode.INVALID_REQUEST)
    four.apply(ForgetBroker(node_id=4, epoch=1), expect=ErrorCode.STALE_BROKER_EPOCH)
    assert four.apply(ForgetBroker(node_id=4, epoch=four.epoch(4))).changes.brokers == {4}
    assert (list(four.image.brokers), four.image.broker_configs, four.image.upkeep) == ([1, 2, 3], {}, NO_UPKEEP)
    assert four.image.znodes.get("/config/brokers/4") is None
    check_image(four.image)


@pytest.mark.parametrize(("node_id", "words"), [(9, "not currently registered"), (1, "holds 2"), (4, "running voter")])
def test_a_broker_that_is_needed_is_not_unregistered(four, node_id, words):
    with pytest.raises(ApiError, match=words):
        upkeep.decide_unregister(four.image, node_id, voters={4})


def retire(cluster, node_id):
    """As earlier releases have unregistered a broker below feature level 5."""
    cluster.start(node_id)
    cluster.fence(node_id)
    broker, every_level = cluster.image.brokers[node_id], FeatureRange(lowest=1, highest=INT32_MAX)
    cluster.apply(
        RegisterBroker(
            node_id=node_id,
            incarnation_id=RETIRED,
            listeners=broker.listeners,
            replaces=broker.epoch,
            features=every_level,
        )
    )


def test_a_retired_broker_is_hidden_and_then_forgotten_when_the_level_rises(cluster):
    retire(cluster, 4)
    assert (list(cluster.image.brokers), list(cluster.image.members())) == ([1, 2, 3, 4], [1, 2, 3])
    cluster.apply(SetFeatureLevel(level=SUPPORTED.highest, replaces=1))
    assert list(cluster.image.brokers) == [1, 2, 3]


def test_a_retired_broker_that_an_earlier_release_gave_replicas_can_be_removed_after_the_upgrade(cluster):
    retire(cluster, 4)
    cluster.create("t", (1, 2, 4))
    cluster.apply(SetFeatureLevel(level=5, replaces=1))
    ask(cluster, REMOVE, 4)
    assert [each.after for each in moves.plan(cluster.image, moves.Aim.of(cluster.image, set()), {})] == [(1, 2, 3)]


def test_unregistering_does_not_end_a_removal_before_the_vote_is_taken(four):
    four.fence(4)
    ask(four, REMOVE, 4)
    with pytest.raises(ApiError, match="being removed"):
        upkeep.decide_unregister(four.image, 4, voters={1, 4})
    assert upkeep.decide_unregister(four.image, 4, voters={1}).commands


def test_a_broker_that_was_down_when_replicas_moved_is_due_for_a_balance(four):
    four.apply(SetUpkeep(replaces=NO_UPKEEP, upkeep=Upkeep(sharing=(1, 2, 3, 4))))
    ask(four, DRAIN, 3)
    four.fence(2)
    planned = moves.plan(four.image, moves.Aim.of(four.image, set()), {})
    four.apply(*upkeep.decide_moves(four.image, planned, throttled_rate=7).commands)
    four.unfence(2)
    assert upkeep.automatic_goals(four.image.upkeep, moves.Aim.of(four.image, set()), is_settled=True).balancing


def test_the_brokers_that_remain_after_a_drain_are_due_for_a_balance(four):
    four.apply(SetUpkeep(replaces=NO_UPKEEP, upkeep=Upkeep(sharing=(1, 2, 3, 4))))
    ask(four, DRAIN, 3)
    aim = moves.Aim.of(four.image, set())
    assert not upkeep.automatic_goals(four.image.upkeep, aim, is_settled=True).balancing
    four.apply(*upkeep.decide_moves(four.image, moves.plan(four.image, aim, {}), throttled_rate=7).commands)
    assert upkeep.automatic_goals(four.image.upkeep, aim, is_settled=True).balancing


def test_goals_and_machines_survive_the_log_and_a_snapshot(four):
    every = Upkeep(draining=(1,), removing=(2,), balancing=True, sharing=(3, 4), throttled_rate=1 << 40)
    commands = (
        SetUpkeep(replaces=NO_UPKEEP, upkeep=replace(every, returning=(ReturningVoter(node_id=3, host="c", port=1),))),
        NameMachine(node_id=4, epoch=four.epoch(4), machine="m"),
    )
    assert command_codec.decode(command_codec.encode(commands)) == commands
    four.apply(*commands)
    assert snapshot.decode(snapshot.encode(four.image)) == four.image
    assert [each.machine for each in four.image.brokers.values()] == ["localhost"] * 3 + ["m"]
