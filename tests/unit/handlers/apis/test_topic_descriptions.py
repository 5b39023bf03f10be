"""Topic descriptions: built once per image, in steps, reusing unchanged parts."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from itertools import count
from types import MappingProxyType

import pytest

from raftkafka.broker.turns import FIRST_SLICE_S, Turns
from raftkafka.handlers.apis import topic_descriptions
from raftkafka.handlers.apis.topic_descriptions import TopicDescriptions, online_in
from raftkafka.metadata.image import Broker, Image, PartitionState, Topic
from raftkafka.model.api.broker_lifecycle import ListenerEndpoint
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, BrokerEpoch, LeaderEpoch, NodeId, PartitionIndex, TopicId

TOPIC_ID = TopicId(b"t" * 16)


def image(*partitions: PartitionState, fenced: int | None = None) -> tuple[Image, Topic]:
    topic = Topic(name="t", topic_id=TOPIC_ID, configs=MappingProxyType({}), partitions=partitions)
    brokers = {
        NodeId(node): Broker(
            node_id=NodeId(node),
            epoch=BrokerEpoch(node),
            incarnation_id=bytes(16),
            listeners=(ListenerEndpoint(name="PLAINTEXT", host="h", port=9_000 + node),),
            fenced=node == fenced,
        )
        for node in (1, 2)
    }
    made = replace(
        Image.empty(),
        cluster_id="c",
        brokers=MappingProxyType(brokers),
        topics=MappingProxyType({TOPIC_ID: topic}),
        topic_ids=MappingProxyType({"t": TOPIC_ID}),
    )
    return made, topic


def partition(index: int, leader: int = 1) -> PartitionState:
    nodes = (NodeId(1), NodeId(2), NodeId(3))
    return PartitionState(index=PartitionIndex(index), replicas=nodes, isr=nodes[:1], leader=NodeId(leader))


def descriptions_of_topic():
    return TopicDescriptions(lambda: image()[0])


@pytest.mark.parametrize(
    ("name", "configs", "when_listed", "when_named"),
    [
        ("t", {}, False, False),
        ("__consumer_offsets", {}, True, True),
        ("__schedule.t", {"schedule.target.topic": "t"}, True, False),
        ("__schedule.t", {}, False, False),
        ("__retry.mailer", {}, True, False),
    ],
)
def test_a_hidden_topic_is_internal_only_among_all_topics(name, configs, when_listed, when_named):
    seen, topic = image(partition(0))
    topic = replace(topic, name=name, configs=configs)
    seen = replace(seen, topics={TOPIC_ID: topic}, topic_ids={name: TOPIC_ID})
    descriptions = descriptions_of_topic()
    assert [each.is_internal for each in descriptions.of_all(seen)] == [when_listed]
    assert descriptions.of(topic, online_in(seen)).is_internal == when_named


def test_a_description_says_what_the_image_says():
    seen, topic = image(partition(0), partition(1, leader=NO_NODE), fenced=2)
    told = descriptions_of_topic().of(topic, online_in(seen))
    assert (told.name, told.topic_id, told.error_code) == ("t", TOPIC_ID, ErrorCode.NONE)
    assert [(each.leader_id, each.error_code) for each in told.partitions] == [
        (1, ErrorCode.NONE),
        (NO_NODE, ErrorCode.LEADER_NOT_AVAILABLE),
    ]
    # Node 2 is fenced, node 3 was never registered.
    assert told.partitions[0].offline_replicas == (2, 3)
    assert (told.partitions[1].partition, told.partitions[1].isr_nodes) == (1, (1,))


def test_the_same_image_is_described_once_and_what_has_not_changed_is_used_again():
    descriptions = descriptions_of_topic()
    first, last = partition(0), partition(1)
    seen, topic = image(first, last)
    told = descriptions.of(topic, online_in(seen))
    again = descriptions.of(topic, online_in(seen))
    assert again is told
    changed, topic = image(first, replace(last, leader=NodeId(2), leader_epoch=LeaderEpoch(1)), partition(2))
    later = descriptions.of(topic, online_in(changed))
    assert later.partitions[0] is told.partitions[0]
    assert [each.leader_id for each in later.partitions] == [1, 2, 1]


def test_a_broker_that_goes_or_comes_makes_every_description_new():
    descriptions = descriptions_of_topic()
    partitions = partition(0), partition(1)
    seen, topic = image(*partitions)
    told = descriptions.of(topic, online_in(seen))
    assert told.partitions[0].offline_replicas == (3,)
    without, _ = image(*partitions, fenced=2)
    told = descriptions.of(topic, online_in(without))
    assert told.partitions[0].offline_replicas == (2, 3)


def test_a_topic_that_is_gone_is_forgotten():
    descriptions = descriptions_of_topic()
    seen, topic = image(partition(0))
    told = descriptions.of(topic, online_in(seen))
    descriptions.forget(TOPIC_ID)
    descriptions.forget(TOPIC_ID)
    again = descriptions.of(topic, online_in(seen))
    assert again is not told
    assert again == told


def test_a_topic_that_was_deleted_meanwhile_is_not_cached():
    descriptions = TopicDescriptions(Image.empty)
    seen, topic = image(partition(0))
    assert descriptions.of(topic, online_in(seen)) is not descriptions.of(topic, online_in(seen))


async def test_concurrent_requests_share_the_work_and_may_give_up(monkeypatch):
    described = []
    describe = topic_descriptions._partition
    monkeypatch.setattr(topic_descriptions, "_partition", lambda *given: described.append(given) or describe(*given))
    descriptions, turns = descriptions_of_topic(), Turns(now=count(step=FIRST_SLICE_S).__next__)
    seen, _ = image(*map(partition, range(50)))
    gives_up, *asking = [turns.start(lambda: descriptions.of_all(seen)) for _ in range(4)]
    assert 0 < len(described) < 50
    gives_up.cancel()
    told = await asyncio.gather(*asking)
    assert told[0] is told[1] is told[2]
    assert [each.partition for each in told[0][0].partitions] == list(range(50))
    assert len(described) == 50
