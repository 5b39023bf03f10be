"""The migration changes the metadata only when every registered node is present or given up, and then in one decision."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.commands import InitializeCluster
from raftkafka.metadata.decide.migration import decide_migration, why_not_migrate
from raftkafka.model.api.broker_lifecycle import BrokerRegistration
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import LOWEST_SERVED, FeatureRange
from tests.unit.metadata.clusters import Cluster


@pytest.fixture(params=[1, 14])
def old(request) -> Cluster:
    """Three brokers of an earlier release that were killed together, so none is fenced."""
    cluster = Cluster()
    cluster.apply(InitializeCluster(cluster_id="c", feature_level=request.param))
    cluster.defaults(min_insync_replicas=2)
    for node_id in (1, 2, 3):
        cluster.start(node_id)
    cluster.create("shared", (1, 2, 3))
    cluster.create("alone", (3,))
    levels = FeatureRange(lowest=1, highest=request.param)
    brokers = {node_id: replace(each, features=levels) for node_id, each in cluster.image.brokers.items()}
    cluster.image = replace(cluster.image, brokers=brokers)
    return cluster


def present(cluster: Cluster, *node_ids: int) -> dict[int, BrokerRegistration]:
    return {
        node_id: BrokerRegistration(
            broker_id=node_id,
            cluster_id="c",
            incarnation_id=b"a new process %02d" % node_id,
            listeners=cluster.image.brokers[node_id].listeners,
            directories=cluster.image.brokers[node_id].directories,
            logs_synced=True,
            feature_level_min=LOWEST_SERVED,
        )
        for node_id in node_ids
    }


@pytest.mark.parametrize("given_up", [(), (2,)])
def test_nothing_changes_while_a_node_is_missing(old, given_up):
    assert not decide_migration(old.image, present(old, 1), given_up=given_up).commands


def test_all_nodes_are_registered_and_the_level_rises_once(old):
    nodes = present(old, 1, 2, 3)
    old.apply(*decide_migration(old.image, nodes).commands)
    assert old.image.feature_level == LOWEST_SERVED
    assert [each.incarnation_id for each in old.image.brokers.values()] == [
        each.incarnation_id for each in nodes.values()
    ]
    assert all(each.fenced for each in old.image.brokers.values())
    assert not decide_migration(old.image, nodes).commands


def test_nodes_may_have_exchanged_their_addresses(old):
    nodes = present(old, 1, 2, 3)
    nodes[1], nodes[2] = (
        replace(nodes[1], listeners=nodes[2].listeners),
        replace(nodes[2], listeners=nodes[1].listeners),
    )
    old.apply(*decide_migration(old.image, nodes).commands)
    assert old.image.brokers[1].listeners == nodes[1].listeners


def test_a_node_of_another_cluster_does_not_count(old):
    nodes = present(old, 1, 2, 3)
    nodes[3] = replace(nodes[3], cluster_id="other")
    assert why_not_migrate(old.image, nodes[3]).error_code is ErrorCode.INCONSISTENT_CLUSTER_ID
    assert not decide_migration(old.image, nodes).commands


def test_a_node_that_is_given_up_leads_nothing_but_keeps_its_only_copies(old):
    old.apply(*decide_migration(old.image, present(old, 1, 2), given_up=[3]).commands)
    for node_id in (1, 2):
        old.unfence(node_id)
    assert old.image.feature_level == LOWEST_SERVED
    assert old.partition("shared").leader in (1, 2)
    assert old.partition("alone").leader == -1
    old.start(3)
    assert old.partition("alone").leader == 3
    assert not old.partition("alone").emptied


@pytest.mark.parametrize("least", [1, 2])
@pytest.mark.parametrize("whole", [1, 2, 3])
@pytest.mark.parametrize("loss", [{"directories": (b"an empty disk...",)}, {"logs_synced": False}])
def test_the_only_whole_log_leads_whichever_node_has_it(old, least, whole, loss):
    old.defaults(min_insync_replicas=least)
    nodes = {key: each if key == whole else replace(each, **loss) for key, each in present(old, 1, 2, 3).items()}
    old.apply(*decide_migration(old.image, nodes).commands)
    for node_id in nodes:
        old.unfence(node_id)
    assert old.partition("shared").leader == whole


@pytest.mark.parametrize("emptied", [1, 2])
def test_a_doubtful_log_leads_if_the_other_one_is_gone(old, emptied):
    old.create("pair", (1, 2))
    nodes = {key: replace(each, logs_synced=False) for key, each in present(old, 1, 2, 3).items()}
    nodes[emptied] = replace(nodes[emptied], directories=(b"an empty disk...",))
    old.apply(*decide_migration(old.image, nodes).commands)
    for node_id in nodes:
        old.unfence(node_id)
    assert old.partition("pair").leader == 3 - emptied
