"""The guards of a rollback. A second cluster stands in for Kafka, and the test for MirrorMaker.

`manual/runbooks/test_move_page.py` has the real ones.
"""

from __future__ import annotations

import json
import stat

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.operations.rollback.mirror_maker import OFFSETS_TOPIC, offset_key, offset_value
from tests.support.rk import rk_async

pytestmark = pytest.mark.timeout(600)

ORDERS = TopicPartition("orders", 0)
LIMIT = "max.message.bytes"


async def write(cluster, topic, *values, key=None):
    async with Producer(cluster.bootstrap) as producer:
        for value in values:
            await producer.send(topic, value, key=key, partition=0)


async def test_a_rollback_copies_nothing_twice_and_lets_no_group_skip(new_cluster, tmp_path):
    old, new, third = new_cluster(1), new_cluster(1), new_cluster(1)
    report, file = tmp_path / "promoted.json", tmp_path / "mm2.properties"

    profile = {"XDG_CONFIG_HOME": str(tmp_path), "RK_PROFILE": "new"}

    async def prepare(*more, to=old, out=file, code=1):
        words = ("link", "prepare-rollback", report, "--to", to.bootstrap, "--out", out, *more)
        return (await rk_async(*words, env=profile, code=code)).stderr

    async def finish(file=file, code=1):
        return (await rk_async("link", "finish-rollback", file, "--wait-ms", "0", env=profile, code=code)).stderr

    for cluster in (old, new, third):
        cluster.start()
    for cluster in (old, new, third):
        await cluster.ready()
    (own := tmp_path / "own.properties").write_text("client.id=of-the-profile\n")
    words = ("profile", "create", "new", "--command-config", own)
    await rk_async(*words, servers=new.bootstrap, env={"XDG_CONFIG_HOME": str(tmp_path)})
    await old.create_topic("orders", max_message_bytes="5000")
    await write(old, "orders", b"old", b"old")
    await rk_async("link", "create", "move", "--from", old.bootstrap, servers=new.bootstrap)
    report.write_text(json.dumps({"partitions": []}))
    assert "link move still follows Kafka" in await prepare()
    assert "name the same cluster" in await prepare(to=new)
    await rk_async("link", "promote", "move", "--topic", "orders", servers=new.bootstrap)
    promoted = await rk_async("link", "promote", "move", "--json", servers=new.bootstrap)
    assert "the report lacks the topic 'orders'" in await prepare()
    report.write_text(promoted.stdout)
    assert "link move has copied the report's topics from" in await prepare(to=third)

    async with Admin(old.bootstrap) as kafka, Admin(new.bootstrap) as here:
        await prepare(code=0)
        assert [each for each in file.read_text().split() if "of-the-profile" in each] == [
            "new.client.id=of-the-profile"
        ]
        (elsewhere := tmp_path / "elsewhere").write_text(file.read_text().replace(new.bootstrap, third.bootstrap))
        assert "but the addresses lead from" in await finish(elsewhere)
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert await kafka.describe_topic_config(LIMIT, ["orders"]) == {"orders": "100000000"}
        await write(new, "orders", b"new", b"new")
        await here.alter_consumer_group_offsets("drained", {ORDERS: 4})
        await here.alter_consumer_group_offsets("behind", {ORDERS: 3})
        await here.alter_consumer_group_offsets("translated", {ORDERS: 3})
        await kafka.alter_consumer_group_offsets("translated", {ORDERS: 2})
        await here.alter_consumer_group_offsets("reset", {ORDERS: -2})
        await kafka.alter_consumer_group_offsets("reset", {ORDERS: 2})
        # The offset of an earlier topic of this name.
        await write(old, OFFSETS_TOPIC, offset_value(9), key=offset_key(ORDERS))
        assert "orders-0 is not copied from offset 0 on" in await finish()
        await write(old, OFFSETS_TOPIC, offset_value(2), key=offset_key(ORDERS))
        assert "orders-0 is not copied from offset 2 on" in await finish()

        # MirrorMaker copies both records. A second preparation must keep its offset, the old limit and an edit.
        await write(old, "orders", b"new", b"new")
        await write(old, OFFSETS_TOPIC, offset_value(4), key=offset_key(ORDERS))
        file.write_text(file.read_text().replace("\nreplication.factor=1", "\nreplication.factor=2"))
        (login := tmp_path / "kafka.properties").write_text("client.id=corrected\n")
        await prepare("--to-config", login, code=0)
        assert {"old.client.id=corrected", "replication.factor=2"} <= set(file.read_text().split())
        assert "offsets of another run" in await prepare(out=tmp_path / "second.properties")

        async with Producer(new.bootstrap, transactional_id="late") as producer:
            await producer.init_transactions()
            await producer.begin_transaction()
            await producer.send("orders", b"undecided", partition=0)
            assert "orders-0 has an open transaction" in await finish()
            await producer.abort_transaction()
        # Both ends are 6 with the aborted record and its marker here, so the last of these records shows for certain.
        await write(old, "orders", b"early", b"early", b"early")
        assert "Kafka has more records than this cluster in orders-0" in await finish(code=0)
        for group, offset in (("drained", 6), ("behind", 0), ("translated", 2), ("reset", -1)):
            assert (await kafka.list_consumer_group_offsets(group, include_negative=True))[ORDERS].offset == offset
        assert await kafka.describe_topic_config(LIMIT, ["orders"]) == {"orders": "5000"}

    assert "is finished" in await finish()
    assert "belongs to an earlier rollback" in await prepare()
