"""`rk schedule`, and what `rk cluster status` says of a schedule."""

from __future__ import annotations

import asyncio
import json
from contextlib import closing
from unittest.mock import AsyncMock

import pytest

from raftkafka.client import Admin, NewTopic, Producer, TopicPartition
from raftkafka.client.admin import dead_letters
from raftkafka.coordinators.schedules.table import Schedules
from raftkafka.model.api.partitions import NewPartitions
from raftkafka.model.risks import Action
from raftkafka.model.schedules import TARGET_CONFIG, schedule_of
from raftkafka.testing import Cluster
from tests.support.late_schedule import REMINDERS, miss_target
from tests.support.rights.rights import acl
from tests.support.rk import rk_async, rk_output
from tests.support.schedules import DAY_S, FIRST, HOUR_S, SCHEDULE, TARGET, delivered, due_in, schedule, until_waiting
from tests.support.security.forwarded_rights import USER
from tests.support.waiting import eventually


@pytest.fixture
async def cluster():
    async with Cluster(topics={TARGET: 2, "plain": 1}) as running:
        yield running


async def document(line, cluster, code=0):
    return json.loads(await rk_output(f"{line} --json", cluster.bootstrap, code))


async def error_of(line, cluster):
    return (await rk_async("schedule", *line.split(), servers=cluster.bootstrap, code=1)).stderr


async def test_a_default_schedule_is_internal_and_grows_with_its_target(cluster):
    await schedule(cluster, (b"day", DAY_S))
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topics([NewTopic(name="__retry.mailer")])
    assert await document("topic list", cluster) == {"topics": sorted([TARGET, "plain"])}
    assert SCHEDULE in (await document("topic list --internal", cluster))["topics"]
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_partitions([NewPartitions(name=TARGET, count=3)])
    async with Producer(cluster.bootstrap) as producer:
        await producer.send_and_wait(SCHEDULE, b"now", partition=2, headers=due_in(0))
    assert [each.partition for each in await cluster.records(TARGET, at_least=1)] == [2]


@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # raised by the import of kafka-python
async def test_kafka_python_writes_to_a_default_schedule(cluster):
    from kafka import KafkaProducer

    def send():
        with closing(KafkaProducer(bootstrap_servers=cluster.bootstrap)) as producer:
            producer.send(SCHEDULE, b"survey", headers=list(due_in(0))).get(30)

    await asyncio.to_thread(send)
    assert await delivered(cluster, 1) == [b"survey"]


@pytest.mark.parametrize("codec", ["none", "zstd"])
async def test_the_records_of_a_list_share_their_fetches(cluster, monkeypatch, codec):
    offsets = await schedule(cluster, *[(b"%d" % each, DAY_S) for each in range(300)], compression_type=codec)
    for each in range(300, 305):
        offsets += await schedule(cluster, (b"%d" % each, DAY_S))
    fetch = AsyncMock(wraps=dead_letters.fetch_once)
    monkeypatch.setattr(dead_letters, "fetch_once", fetch)
    async with Admin(cluster.bootstrap) as admin:
        values = [each.value async for each in admin.records_at(FIRST, offsets[::-2])]
        assert (values, fetch.call_count) == ([b"%d" % each for each in range(0, 305, 2)], 1)
        await admin.delete_records({FIRST: 2})
        assert [each.offset async for each in admin.records_at(FIRST, [1_000, 0, 2, 305])] == [2]


async def test_the_next_records_of_all_partitions_are_shown_and_a_cancelled_one_never_arrives(cluster):
    await schedule(cluster, (b"day", DAY_S), (b"\xff" + b"x" * 300, HOUR_S), (b"week", 7 * DAY_S))
    async with Producer(cluster.bootstrap) as producer:
        await producer.send(SCHEDULE, None, key=b"ann", partition=1, headers=(due := due_in(2 * HOUR_S)))
    await until_waiting(cluster, 3)

    found = await document(f"schedule describe {TARGET} --limit 3", cluster)
    assert [(each["partition"], each["offset"]) for each in found["next"]] == [(0, 1), (1, 0), (0, 0)]
    long, keyed, _ = found["next"]
    assert long["preview"] == {"key": None, "key_size": None, "value": "\\xff" + "x" * 199, "value_size": 301}
    assert (keyed["due"], keyed["preview"]["key"]) == (int(due[0][1]), "ann")
    summary = {"topic": SCHEDULE, "target": TARGET, "waiting": 4, "next_due": long["due"], "late_ms": 0}
    assert found["schedules"] == [summary | {"obstacle": None, "unanswered": []}]
    assert await document("schedule list", cluster) == {"schedules": found["schedules"]}

    said = await rk_output(f"schedule cancel {TARGET} --partition 0 --offset 1", cluster.bootstrap)
    assert said == f"Cancelled offset 1 of {SCHEDULE}-0.\n"
    beyond = await error_of(f"cancel {SCHEDULE} --partition 0 --offset 99", cluster)
    assert "has no scheduled record at offset 99: its log ends before that" in beyond
    assert "does not wait" in await error_of(f"cancel {SCHEDULE} --partition 0 --offset 1", cluster)
    lines = [
        each.split() for each in (await rk_output(f"schedule describe {SCHEDULE}", cluster.bootstrap)).splitlines()
    ]
    assert lines[1][:3] == [SCHEDULE, TARGET, "3"]
    assert [each[1:3] + each[-2:] for each in lines[4:6]] == [["1", "0", "ann", "-"], ["0", "0", "-", "day"]]
    await cluster.advance(DAY_S)
    await until_waiting(cluster, 1)
    assert [each for each in await delivered(cluster, at_least=2) if each] == [b"day"]


async def test_a_short_list_asks_only_what_a_leader_of_the_previous_release_can_read(monkeypatch):
    starts, describe = set(), Schedules.describe

    def noting(self, key, limit, start):
        starts.add(start)
        return describe(self, key, limit, start)

    monkeypatch.setattr(Schedules, "describe", noting)
    async with Cluster(topics={TARGET: 4}) as cluster:
        await schedule(cluster, *[(b"soon", HOUR_S)] * 25)
        async with Producer(cluster.bootstrap) as producer:
            for partition in (1, 2, 3):
                await producer.send(SCHEDULE, b"late", partition=partition, headers=due_in(DAY_S))
        await until_waiting(cluster, 25)
        found = await document(f"schedule describe {TARGET} --limit 20", cluster)
    assert [(each["partition"], each["offset"]) for each in found["next"]] == [(0, each) for each in range(20)]
    assert starts == {(0, 0)}


async def test_wrong_names_and_places_get_one_clear_error(cluster):
    await schedule(cluster, (b"day", DAY_S))
    assert "write them to __schedule.plain" in await error_of("describe plain", cluster)
    assert "UNKNOWN_TOPIC_OR_PARTITION" in await error_of("cancel absent --partition 0 --offset 0", cluster)
    assert "there is no partition 2" in await error_of(f"cancel {TARGET} --partition 2 --offset 0", cluster)
    assert "OFFSET_OUT_OF_RANGE" in await error_of(f"cancel {TARGET} --partition 0 --offset 9", cluster)
    await cluster.create_topic("later", configs={TARGET_CONFIG: TARGET})
    assert f"name one: {SCHEDULE}, later" in await error_of(f"cancel {TARGET} --partition 0 --offset 0", cluster)
    await until_waiting(cluster, 1)


async def test_a_partition_without_a_leader_hides_no_other():
    async with Cluster(nodes=3, topics=[TARGET]) as cluster, Admin(cluster.bootstrap) as admin:
        await schedule(cluster, (b"day", DAY_S))
        await admin.create_topic("later", num_partitions=1, replication_factor=1, configs={TARGET_CONFIG: TARGET})
        await cluster.stop(await cluster.leader("later"))
        whole, broken = (await document("schedule list", cluster, code=1))["schedules"]
    assert (whole["waiting"], whole["unanswered"]) == (1, [])
    assert [each["partition"] for each in broken["unanswered"]] == [0]


async def test_a_user_who_may_only_describe_sees_the_times_but_no_content(new_cluster):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster = new_cluster(1, {"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": "true"})
    cluster.start()
    await cluster.ready()
    await cluster.create_topic(TARGET)
    await cluster.create_topic(SCHEDULE)
    await cluster.create_topic("later", **{TARGET_CONFIG: TARGET})
    await schedule(cluster, (b"secret", DAY_S))
    await until_waiting(cluster, 1)
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_acls([acl(USER, "DESCRIBE", "TOPIC", each) for each in (TARGET, SCHEDULE, "later")])

    shown = await rk_async("schedule", "describe", TARGET, "--json", servers=cluster.bootstrap)
    found = json.loads(shown.stdout)
    assert [(each["topic"], each["waiting"]) for each in found["schedules"]] == [(SCHEDULE, 1)]
    assert [each["preview"] for each in found["next"]] == [None]
    assert f"needs READ on {SCHEDULE}" in shown.stderr
    assert [each["target"] for each in (await document("schedule describe later", cluster))["schedules"]] == [None]
    assert "TOPIC_AUTHORIZATION_FAILED" in await error_of(f"cancel {TARGET} --partition 0 --offset 0", cluster)


async def test_a_missing_target_shows_in_the_status_and_the_list_until_it_is_created(new_cluster):
    cluster = new_cluster(1, {})
    cluster.start()
    await cluster.ready()
    await miss_target(cluster)
    cause = f"the target topic {REMINDERS} does not exist"
    [listed] = (await document("schedule list", cluster))["schedules"]
    assert cause in listed["obstacle"]
    assert listed["late_ms"] >= HOUR_S * 1000

    async with Admin(cluster.bootstrap) as admin:

        async def is_risk() -> bool:
            return any(each.action is Action.CHECK_SCHEDULES for each in (await admin.describe_risks()).risks)

        async def is_over() -> bool:
            place = TopicPartition(schedule_of(REMINDERS), 0)
            return not await is_risk() and (await admin.describe_schedule([place]))[place].waiting == 0

        await eventually(is_risk, "the missing target is a risk")
        status = " ".join((await rk_async("cluster", "status", servers=cluster.bootstrap, code=None)).stdout.split())
        assert cause in status
        assert "follow the runbook delivery-late" in status
        await cluster.create_topic(REMINDERS)
        await eventually(is_over, "the record is delivered")
