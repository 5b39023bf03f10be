"""A promotion by force at a standby that has lost a node, and what is saved at the site that returns."""

from __future__ import annotations

import asyncio
import base64
import json
from contextlib import AsyncExitStack
from dataclasses import replace

import pytest

from raftkafka.client import Admin, NewPartitions, Producer, TopicPartition
from raftkafka.metadata.commands import SetMirror
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.errors import ApiError
from raftkafka.services.links.controller.promotion.promotion import KEEPS_DELETED_KEYS
from raftkafka.services.links.controller.service import Links
from raftkafka.services.links.leader.standstill import FEW_REPLICAS
from raftkafka.testing import Cluster
from tests.integration.links.sites import SMALL, T0, Sites, sites
from tests.support.nodes.fixtures import QUICK
from tests.support.rk import rk_async
from tests.support.waiting import eventually

__all__ = ["sites"]


async def begin(sites, name, *places):
    """An open transaction with one record in each of the places."""
    producer = await sites.producer(sites.there, transactional_id=name, max_block_ms=5_000)
    await producer.begin_transaction()
    for topic, partition in places:
        await producer.send(topic, value=name.encode(), partition=partition)
    return producer


async def force_promotion(cluster, *options):
    return await rk_async("link", "promote", "l", "--force", *options, servers=cluster.bootstrap, code=None)


async def salvage(sites, tmp_path, report):
    (tmp_path / "report").write_text(report)
    promoted = ("--promoted", sites.here.bootstrap)
    done = await rk_async("link", "salvage", tmp_path / "report", *promoted, servers=sites.there.bootstrap, code=None)
    return done, [json.loads(each) for each in done.stdout.splitlines()]


@pytest.mark.parametrize("loss", ["kill", pytest.param("cut", marks=pytest.mark.release)])
async def test_a_lost_node_keeps_only_its_own_topics_closed(loss):
    async with AsyncExitStack() as stack:
        there = await stack.enter_async_context(Cluster(properties=SMALL))
        here = await stack.enter_async_context(Cluster(nodes=3, properties=QUICK | SMALL))
        sites = Sites(stack, there, here)
        await sites.start()
        lost, a, b = sorted(here.node_ids, key=(await sites.admin.describe_quorum()).leader_id.__eq__)
        replicas = {"apart": (a, b), "led": (lost, a), "alone": (lost,), "strict": (a, lost)}
        await sites.admin.create_topics([NewTopic(name=k, assignments=((0, v),)) for k, v in replicas.items()])
        for name in replicas:
            await there.create_topic(name, configs={"min.insync.replicas": "2" if name == "strict" else "1"})
            await sites.write(there, "copied", topic=name)
        producer = await begin(sites, "open", *[(each, 0) for each in replicas])
        await sites.link()
        for name in replicas:
            await sites.caught_up(name)
        await here.create_topic("clash")
        await sites.write(here, "own", topic="clash")
        await there.create_topic("clash")
        await eventually(lambda: has_problem(sites, "clash"), "the link refuses the topic")
        if loss == "kill":
            await here.kill(lost)
        else:
            await asyncio.gather(here.partition(lost, a), here.partition(lost, b))

        # The command must end long before its wait, or the subprocess times out.
        first = await force_promotion(here, "--wait-ms", 600_000)

        assert first.returncode == 1
        assert rows(first.stdout) == {"apart": (3, 1), "led": (3, 1)}
        assert "topic 'clash' of the source was not copied" in first.stdout
        reasons = first.stderr.splitlines()[-1]
        assert f"'alone' is not open: partition 0 has no leader, and needs node {lost}" in reasons
        assert "'strict' is not open: partition 0 has 1 of 2 in-sync replicas" in reasons

        async def names_the_remedy():
            return any(FEW_REPLICAS in (t.problem or "") for t in (await sites.admin.describe_links("l"))[0].topics)

        await eventually(names_the_remedy, "the status says what the replicas need")
        await rk_async("config", "set", "min.insync.replicas=1", "--topic", "strict", servers=here.bootstrap)
        assert rows((await force_promotion(here, "--topic", "strict")).stdout) == {"strict": (3, 1)}
        await (here.restart(lost) if loss == "kill" else here.heal())
        [link] = await sites.admin.describe_links("l")
        assert link.state is LinkState.PAUSED
        assert {each.name for each in link.topics if each.state is MirrorState.FORCING} == {"alone"}

        async def leads_again():
            [link] = await sites.admin.describe_links("l", include_partitions=True)
            return next(each.partitions[0].end_offset for each in link.topics if each.name == "alone") >= 0

        # Until the node has learned of the promotion, it goes on copying, and would rightly take the commit.
        await eventually(leads_again, "the lost node leads its topic")
        await producer.commit_transaction()
        await sites.write(here, "new", topic="led")

        async def repeated():
            done = await force_promotion(here)
            return done.stdout if done.returncode == 0 else None

        second = rows(await eventually(repeated, "the other topics open"))
        assert [second[each][0] for each in replicas] == [3] * 4
        assert (await sites.admin.describe_links("l"))[0].state is LinkState.PROMOTED
        for name in replicas:
            await sites.write(here, "last", topic=name)
            assert await sites.values(name) == ["copied", *["new"] * (name == "led"), "last"]


async def test_a_topic_that_may_miss_tombstones_is_promoted_only_by_force(sites):
    await sites.there.create_topic("sound")
    await sites.link()
    await sites.caught_up()
    [running] = sites.here._of_nodes._running.values()

    def doubt(image):
        topic = image.topic_by_name("t")
        mirror = replace(topic.mirror, misses_tombstones=True, epoch=topic.mirror.epoch + 1)
        return [SetMirror(topic_id=topic.topic_id, mirror=mirror)]

    await running.node.parts.controller.service(Links)._context.commit(doubt)
    with pytest.raises(ApiError, match="delete the topic here to copy it again, or accept these keys with --force"):
        await sites.promote()
    await sites.admin.promote_link("l", ["t"], force=True)
    notes = (await sites.promote()).notes
    assert [each for each in notes if "delete.retention.ms" in each] == [f"topic 't': {KEEPS_DELETED_KEYS}"]


async def has_problem(sites, word):
    return any(word in each for each in (await sites.admin.describe_links("l"))[0].problems)


def rows(report):
    """The end offset and the aborted transactions of each topic."""
    lines = [each.split() for each in report.splitlines()]
    return {each[0]: (int(each[2]), int(each[4])) for each in lines if len(each) == 5 and each[1].isdigit()}


async def test_every_record_that_a_failover_leaves_behind_is_saved(sites, tmp_path):
    await sites.write(sites.there, "copied")
    committed, aborted, undecided = [await begin(sites, each, T0) for each in ("committed", "aborted", "undecided")]
    async with Producer(sites.there.bootstrap) as plain:
        await asyncio.gather(*[plain.send("t", b"copied", partition=0) for _ in range(5_000)])
    await sites.link()
    await sites.caught_up()
    await sites.admin.pause_link("l")
    await asyncio.gather(committed.commit_transaction(), aborted.abort_transaction())
    await sites.source.create_partitions([NewPartitions(name="t", count=2)])
    await sites.there.create_topic("late")
    await sites.write(sites.there, "in a new topic", topic="late")
    async with Producer(sites.there.bootstrap) as plain:
        await plain.send("t", b"\xff", key=b"\xfe", headers=[("h", b"\xfd"), ("n", None)], partition=0)
        await plain.send("t", b"in a new partition", partition=1)
    report = (await force_promotion(sites.here, "--wait-ms", 0)).stdout
    await sites.write(sites.here, "after the failover")
    repeated = (await force_promotion(sites.here, "--json")).stdout

    for each in (report, repeated, report + repeated):
        done, saved = await salvage(sites, tmp_path, each)
        assert done.returncode == 0, done.stderr
        assert [(one.get("value"), "undecided" in one) for one in saved] == [
            ("in a new topic", False),
            ("committed", False),
            ("undecided", True),
            (None, False),
            ("in a new partition", False),
        ]
        assert "t-0: 1 record of open transactions" in done.stderr
    assert [base64.b64decode(saved[3][each]) for each in ("key_base64", "value_base64")] == [b"\xfe", b"\xff"]

    reading = ("consume", "t", "--from-beginning", "--until-end", "--isolation-level", "read_committed")
    hidden = await rk_async(*reading, "--timeout-ms", "5s", servers=sites.there.bootstrap, code=None)
    assert (hidden.returncode, hidden.stderr.count("an open transaction hides the offsets 3 to ")) == (1, 1)
    await undecided.abort_transaction()
    assert (await rk_async(*reading, servers=sites.here.bootstrap, code=None)).stderr == ""


async def test_a_salvage_fails_for_deleted_records_and_saves_a_new_topic_in_full(sites, tmp_path):
    await sites.there.create_topic("again")
    for name in ("t", "again"):
        await sites.write(sites.there, "a", "b", topic=name)
    await sites.link()
    for name in ("t", "again"):
        await sites.caught_up(name)
    await sites.admin.pause_link("l")
    await sites.write(sites.there, "deleted", "kept")
    await sites.source.delete_records({TopicPartition("t", 0): 3})
    await sites.source.delete_topics(["again"])
    await sites.there.create_topic("again")
    await sites.write(sites.there, "x", "y", "z", topic="again")
    report = (await force_promotion(sites.here)).stdout

    done, saved = await salvage(sites, tmp_path, report)

    assert (done.returncode, [each["value"] for each in saved]) == (1, ["x", "y", "z", "kept"])
    assert "t-0 is not saved in full: the offsets 2 to 2 were not copied, and are deleted here" in done.stderr


@pytest.mark.release
async def test_a_partition_without_a_leader_fails_a_salvage_of_the_others(tmp_path):
    async with AsyncExitStack() as stack:
        there = await stack.enter_async_context(Cluster(nodes=3, properties=QUICK | SMALL))
        sites = Sites(stack, there, await stack.enter_async_context(Cluster()))
        async with Admin(there.bootstrap) as admin:
            await admin.create_topics([NewTopic(name=k, assignments=((0, (v,)),)) for k, v in (("a", 3), ("b", 1))])
        await sites.write(there, "saved", topic="b")
        await there.stop(3)
        done, saved = await salvage(sites, tmp_path, '{"partitions": []}')
    assert (done.returncode, [each["value"] for each in saved]) == (1, ["saved"])
    assert "a-0 is not saved in full: it has no leader" in done.stderr
