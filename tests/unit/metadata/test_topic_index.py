"""An image inherits the index of its topics, and the index equals the result of a scan."""

from __future__ import annotations

from raftkafka.metadata import topic_index
from raftkafka.metadata.commands import AddPartitions, CreateTopic, DeleteTopic
from raftkafka.model.ids import TopicId


def test_the_index_follows_topics_that_come_grow_and_go_without_a_scan(cluster, monkeypatch):
    dotted = cluster.create("a.b", (1,), (1,))
    cluster.create("a_b", (1,))
    grown = cluster.create("c", (1,))
    for number in range(20):
        cluster.create(f"other{number}", (1,))
    keyed, key = [], topic_index.collision_key
    monkeypatch.setattr(topic_index, "collision_key", lambda name: keyed.append(name) or key(name))
    brief = TopicId(b"b" * 16)
    cluster.apply(
        DeleteTopic(topic_id=dotted),
        AddPartitions(topic_id=grown, first=1, partitions=((1,),) * 4),
        CreateTopic(name="brief", topic_id=brief, partitions=((1,),), configs={}),
        DeleteTopic(topic_id=brief),
    )
    cluster.fence(1)
    index = cluster.image.topic_index()
    assert set(keyed) == {"a.b", "c"}
    assert (index.partition_count, index.names["a_b"]) == (26, ("a_b",))
    assert index == topic_index.NO_TOPICS.after(cluster.image.topics, cluster.image.topics)
