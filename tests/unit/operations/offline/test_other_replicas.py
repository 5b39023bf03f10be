"""Finding which of the other nodes with a replica are running."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from dataclasses import replace

import pytest

from raftkafka.metadata.image import Broker, Image, PartitionState, Topic
from raftkafka.model.api.broker_lifecycle import ListenerEndpoint
from raftkafka.model.ids import BrokerEpoch, NodeId, PartitionIndex, TopicId
from raftkafka.operations.offline.other_replicas import OtherReplicas

TOPIC = TopicId(bytes(15) + b"\1")


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as made:
        yield made


def test_nodes_that_run_are_told_from_those_that_do_not(listener: socket.socket) -> None:
    with socket.create_server(("127.0.0.1", 0)) as closed:
        ports = {1: listener.getsockname()[1], 2: listener.getsockname()[1], 3: closed.getsockname()[1]}
    partitions = [
        PartitionState(index=PartitionIndex(index), replicas=tuple(map(NodeId, replicas)), isr=())
        for index, replicas in enumerate([[1, 2, 3], [3, 1], [1], [4, 1]])
    ]
    image = replace(
        Image.empty(),
        brokers={
            NodeId(node): Broker(
                node_id=NodeId(node),
                epoch=BrokerEpoch(1),
                incarnation_id=bytes(16),
                listeners=(ListenerEndpoint(name="PLAINTEXT", host="127.0.0.1", port=port),),
            )
            for node, port in ports.items()
        },
        topics={TOPIC: Topic(name="t", topic_id=TOPIC, configs={}, partitions=tuple(partitions))},
        topic_ids={"t": TOPIC},
    )
    others = OtherReplicas(NodeId(1), lambda: image)
    assert [others.running("t", partition) for partition in range(5)] == [[2], [], [], [], []]
    assert others.running("unknown", 0) == []
