"""A dedicated controller is registered like a broker, but no decision gives it a replica."""

import pytest

from raftkafka.metadata.commands import SetFeatureLevel
from raftkafka.metadata.decide import upkeep
from raftkafka.metadata.decide.available_brokers import available_brokers
from raftkafka.metadata.decide.brokers import decide_register
from raftkafka.metadata.decide.replica_lists import check_replicas
from raftkafka.metadata.moves import Aim, plan
from raftkafka.model.api.broker_lifecycle import CONTROLLER_ONLY, BrokerRegistration, ListenerEndpoint
from raftkafka.model.api.upkeep import AlterUpkeep, UpkeepAction
from raftkafka.model.errors import ApiError


def registration(cluster, node_id):
    listeners = (ListenerEndpoint(name=CONTROLLER_ONLY, host="controller", port=node_id),)
    request = BrokerRegistration(broker_id=node_id, cluster_id="c", incarnation_id=b"9" * 16, listeners=listeners)
    return decide_register(cluster.image, request, alive=False)


@pytest.fixture(autouse=True)
def controller(cluster):
    cluster.apply(SetFeatureLevel(level=5, replaces=1))
    cluster.create("t", *[(1, 2, 3), (2, 3, 1), (3, 1, 2)] * 2)
    cluster.apply(*registration(cluster, 9).commands)
    cluster.unfence(9)


def test_it_gets_no_new_partition(cluster):
    assert [each.node_id for each in available_brokers(cluster.image)] == [1, 2, 3]
    with pytest.raises(ApiError, match="no such broker"):
        check_replicas(cluster.image, (1, 9))


def test_a_balance_neither_fills_it_nor_waits_for_it(cluster):
    cluster.fence(9)
    request = AlterUpkeep(action=UpkeepAction.BALANCE)
    goals = upkeep.requested_goals(cluster.image, request, voters={9}, absent=set())
    cluster.apply(*upkeep.set_goals(cluster.image, goals))
    assert not Aim.of(cluster.image, {9}).leaving
    cluster.unfence(9)
    aim = Aim.of(cluster.image, set())
    assert (aim.balance, aim.takers, plan(cluster.image, aim, {})) == (True, {1, 2, 3}, [])


def test_it_is_no_room_for_a_drain(cluster):
    request = AlterUpkeep(action=UpkeepAction.DRAIN, node_ids=(3,))
    with pytest.raises(ApiError, match="only 2 broker"):
        upkeep.requested_goals(cluster.image, request, voters={9}, absent=set())


def test_a_broker_with_replicas_cannot_become_one(cluster):
    decision = registration(cluster, 3)
    assert not decision.commands
    assert "drain it" in decision.respond(cluster.image).error_message
