"""Logs that `rk log adopt` has imported on only some of the replicas."""

from __future__ import annotations

from raftkafka.client import Producer
from raftkafka.node.main import load_settings
from raftkafka.operations.offline.adopting import adopt
from tests.support.partitions.kafka_logs import batch, segments, value
from tests.support.rk import rk
from tests.support.waiting import eventually


async def test_an_import_wins_against_empty_replicas_and_is_kept_beside_a_written_one(new_cluster, tmp_path):
    cluster = new_cluster(3)
    cluster.start()
    await cluster.ready()
    imports = ("one", "two", "everywhere", "written")
    for topic in imports:
        least = "2" if topic == "two" else "1"
        await cluster.create_topic(topic, replicas=3, retention_ms="-1", min_insync_replicas=least)
    await cluster.stop(3)
    await cluster.stop(1, 2)
    sources = {topic: str(segments(tmp_path, {0: [batch([0, 1]), batch([2])]}, name=f"{topic}-0")) for topic in imports}
    for node in (1, 2):
        await adopt(load_settings(str(cluster.place(node).properties)), [sources["everywhere"]])
    said = rk("log", "adopt", str(cluster.place(3).properties), *sources.values()).stdout
    assert "the replicas on nodes 1, 2 copy these logs" in said
    kept = cluster.partition_dir(3, "written") / f"{0:020}.log"
    imported = kept.read_bytes()

    cluster.start(1, 2)
    await cluster.ready(1, 2)
    async with Producer(cluster.place(1).address) as producer:
        await producer.send_and_wait("written", b"ours")
    cluster.start(3)
    for topic in ("one", "two", "everywhere"):
        await cluster.wait_isr_full(topic)

        async def has_the_records(topic=topic):
            return (await cluster.read_all(topic))[0] == [(offset, value(offset)) for offset in range(3)]

        await eventually(has_the_records, f"{topic} has the imported records")
    await cluster.logged(3, "written-0: node")
    assert (await cluster.read_all("written"))[0] == [(0, b"ours")]
    assert 3 not in (await cluster.topic("written")).partitions[0].isr_nodes
    assert kept.read_bytes() == imported

    await cluster.stop(3)
    kept.parent.rename(tmp_path / "given-up")
    cluster.start(3)
    await cluster.wait_isr_full("written")
