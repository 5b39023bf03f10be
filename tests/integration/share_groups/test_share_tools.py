"""`rk` and the scripts show share groups, explain why their records wait, and send dead letters back."""

from __future__ import annotations

import json
import re
import time

import pytest

from raftkafka.client import Admin, Producer
from raftkafka.model.queues import GROUPS_CONFIG, KEYS_CONFIG, RATE_CONFIG
from raftkafka.testing import Cluster
from tests.support.command_lines.script_lines import run
from tests.support.groups.share_queue import (
    CONFIGS,
    JOBS,
    LETTERS,
    RETRIES,
    TAKES_LETTERS,
    busy_queue,
    configure,
    worker,
)
from tests.support.share_members import ACCEPT, REJECT
from tests.support.waiting import eventually

pytestmark = pytest.mark.release


@pytest.fixture
async def cluster():
    async with Cluster() as cluster:
        yield cluster


async def rows(line: str, cluster: Cluster, code: int = 0) -> list[list[str]]:
    return [each.split() for each in (await run(line, cluster, code)).strip().splitlines()]


@pytest.mark.long
async def test_rk_lists_dead_letters_with_their_errors(cluster):
    async with busy_queue(cluster.bootstrap):
        assert [" ".join(each) for each in await rows("rk group dead-letters g S", cluster)] == [
            "TOPIC PARTITION OFFSET DELIVERIES ERROR",
            r"jobs 0 4 1 ValueError: no <b>\nprice",
            "jobs 0 5 1 Offset rejected by client.",
        ]
        found = json.loads(await run("rk group dead-letters g S --limit 1 --json", cluster))
        errors = [(each["source_offset"], each["error_type"], each["error_text"]) for each in found["letters"]]
        assert (errors, found["truncated"]) == ([(4, "ValueError", "no <b>\nprice")], True)
        await run("rk group dead-letters missing S", cluster, code=1)
        await run("rk group redrive g S", cluster)
        assert await run("rk group dead-letters g S", cluster) == "No dead letters of group g wait.\n"


async def test_rk_shows_redrives_resets_and_deletes_a_share_group(cluster, tmp_path):
    async with busy_queue(cluster.bootstrap) as ann, Admin(cluster.bootstrap) as admin:
        await admin.alter_consumer_group_offsets("plain", {JOBS: 2})
        assert (await rows("rk group list S --type share", cluster))[1:] == [["g", "Stable", "share", "share"]]
        assert [each[:6] for each in await rows("rk group describe S", cluster)][1:] == [
            ["g", "jobs", "0", "1", "6", "3"],
            ["plain", "jobs", "0", "2", "6", "4"],
        ]
        assert [each[3:8] for each in await rows("rk group describe S --records", cluster)][1:] == [
            ["1", "2", "acquired", "1", "ann"],
            ["3", "3", "backoff", "1", "-"],
        ]
        await run("rk group describe plain S --records", cluster, code=1)
        await admin.delete_records({JOBS: 5})
        done = json.loads(await run("rk group redrive g S --json --dry-run", cluster, code=1))
        assert (done["sent"][0]["records"], [each["offset"] for each in done["skipped"]]) == (1, [0])
        assert (await rows("rk group redrive g S", cluster, code=1))[1:] == [["g", "jobs", "0", "1"]]
        assert await run("rk group redrive g S", cluster) == "No dead letters of group g wait in dlq.jobs.\n"
        assert "progress of rk group redrive" in await run("rk why group g.redrive S", cluster)
        await run(f"rk capture S --topic jobs --group g {tmp_path / 'jobs.rkcap'}", cluster)
        await ann.beat(member_epoch=-1)
        assert (await rows("rk group reset-offsets g S --all-topics --to-latest --execute", cluster))[-1][3] == "6"
        await run("rk group reset-offsets new S --share --topic jobs --to-earliest --execute", cluster)
        assert (await admin.list_share_group_offsets("new"))[JOBS][:2] == (5, 1)
        await run("rk group delete-offsets g S --topic jobs:0", cluster, code=2)
        assert "jobs-0" in await run("rk group delete-offsets g S --topic jobs", cluster)
        assert JOBS not in await admin.list_share_group_offsets("g")
        await run("rk group delete g new g.redrive S", cluster)
        assert await admin.list_groups(types=["share"]) == []


async def test_rk_why_names_each_cause(cluster):
    async with busy_queue(cluster.bootstrap, takes_letters=False) as ann, Admin(cluster.bootstrap) as admin:
        why = await run("rk why group g S", cluster)
        for line in (
            r"jobs-0: ann \(client app\) holds offsets 1 to 2. The first lock ends in .* s, and was taken or renewed",
            r"jobs-0: A back-off delays offset 3. The first is delivered again in \d",
            r"jobs-0: The dead letters of offsets 4, 5 cannot be written: the topic dlq.jobs lacks the config",
        ):
            assert re.search(line, why), why

        await configure(admin, {"share.partition.max.record.locks": "100"})
        async with Producer(cluster.bootstrap) as producer:
            await (await producer.send_batch("jobs", [b"more"] * 200))
        await ann.wait()
        await configure(admin, {"share.isolation.level": "read_committed"}, "late")
        async with worker(cluster.bootstrap, "bob", "late") as bob:
            assert await bob.fetch() == []
            await bob.beat(member_epoch=-1)
        async with Producer(cluster.bootstrap, transactional_id="slow") as producer, producer.transaction():
            await producer.send("jobs", b"undecided")
            full, late = [json.loads(await run(f"rk why group {each} S --json", cluster)) for each in ("g", "late")]
    assert "lock_limit" in [each["cause"] for each in full["causes"]]
    assert [each["cause"] for each in late["causes"]] == ["no_members", "latest", "transaction"]
    assert "skipped or finished: 206." in late["causes"][1]["text"]


@pytest.mark.long
async def test_rk_why_knows_the_rules_of_a_queue(cluster):
    configs = {GROUPS_CONFIG: "g", KEYS_CONFIG: "true", RATE_CONFIG: "100/s"}
    await cluster.create_topic("jobs", configs=configs)
    async with Producer(cluster.bootstrap) as producer:
        for _ in range(3):
            await producer.send("jobs", b"job", key=b"k", headers=[("serial", b"")], timestamp_ms=1)
    async with worker(cluster.bootstrap, "ann", "g") as ann:
        await eventually(ann.fetch, "the first record is delivered")
        assert not await ann.ack((0, 0, ACCEPT))
        causes = {
            each["cause"]: each["text"] for each in json.loads(await run("rk why group g S --json", cluster))["causes"]
        }
    assert causes.keys() == {"waiting"}
    assert "In jobs, a serial record waits" in causes["waiting"]
    assert "limits the deliveries of jobs (100/s)" in causes["waiting"]


async def test_rk_counts_lost_records_and_names_the_oldest_waiting_one(cluster):
    async with busy_queue(cluster.bootstrap) as ann, Admin(cluster.bootstrap) as admin:
        await configure(admin, {"errors.deadletterqueue.topic.name": ""})
        assert not await ann.ack((1, 2, REJECT))
        await admin.delete_records({JOBS: 6})
        why = await run("rk why group g S", cluster)  # the partition has no lag
        assert re.search(r"given up without a dead letter: 2 \(2 in jobs-0\). The last loss there was at \d", why), why
        assert "set the group's errors.deadletterqueue.topic.name" in why
        assert re.search(r"expired, .*: 1 \(1 in jobs-0\).* raise the topic's retention.ms", why), why

        async with Producer(cluster.bootstrap) as producer:
            await producer.send("jobs", b"old", timestamp_ms=int((time.time() - 3.5 * 3600) * 1000))
        found = json.loads(await run("rk why group g S --json", cluster))
        assert [each["cause"] for each in found["causes"]] == ["waiting", "given_up", "expired"]
        assert "is 3 hours old. Records are ready for any free member." in found["causes"][0]["text"]
        (described,) = json.loads(await run("rk group describe g S --records --json", cluster))["groups"]
        for (account,) in (found["accounts"], described["accounts"]):
            assert (account["given_up"], account["expired"], account["waiting_ms"] // 3_600_000) == (2, 1, 3)


async def test_the_script_refuses_what_it_must_not_do(cluster):
    async with busy_queue(cluster.bootstrap), Admin(cluster.bootstrap) as admin:
        await admin.alter_consumer_group_offsets("plain", {JOBS: 2})
        assert await run("kafka-share-groups.sh S --list", cluster) == "g\n"
        for line, error in (
            ("--delete --group g --group plain", "(?s)NON_EMPTY_GROUP.*there is no share group 'plain'"),
            ("--describe --group plain", "does not exist"),
            ("--reset-offsets --group g --all-topics --to-latest --execute", "NON_EMPTY_GROUP"),
            ("--reset-offsets --group plain --topic jobs --to-latest --execute", "not a share group"),
            ("--reset-offsets --group g --topic jobs --to-latest", "^$"),
            ("--delete-offsets --group g --topic jobs", "NON_EMPTY_GROUP"),
        ):
            assert re.search(error, await run(f"kafka-share-groups.sh S {line}", cluster, code=1)), line
        assert "jobs" in await run("kafka-consumer-groups.sh S --describe --all-groups", cluster)


async def test_records_that_the_console_consumer_rejects_come_back_through_a_redrive_on_three_nodes():
    async with Cluster(nodes=3, topics={"jobs": 3}) as cluster, Admin(cluster.bootstrap) as admin:
        await admin.create_topic(LETTERS.topic, num_partitions=2, configs=TAKES_LETTERS)
        await configure(admin, CONFIGS | {"share.retry.backoff.ms": "0"})
        async with Producer(cluster.bootstrap) as producer:
            for each in range(3):
                await producer.send("jobs", b"job%d" % each, partition=each)

        async def read(options: str, topic: str = "jobs") -> list[list[str]]:
            shown = "--formatter-property print.delivery=true"
            line = f"kafka-console-share-consumer.sh S --group g --topic {topic} --max-messages 3 {shown} {options}"
            return sorted(await rows(line, cluster))

        async def has_letters() -> bool:
            return len(await admin.list_dead_letters("g")) == 3

        again = [["Delivery:1", f"job{each}"] for each in range(3)]
        assert await read("--value-deserializer LongDeserializer --reject-message-on-error") == []
        await eventually(has_letters, "the letters are written")
        assert len(await rows("rk group redrive g S", cluster)) == 1 + 3
        assert await read("--reject", RETRIES.topic) == again
        await eventually(has_letters, "the records have failed again")
        assert sum((await admin.redrive_dead_letters("g")).sent.values()) == 3
        assert await read("", RETRIES.topic) == again
        offsets = (await admin.list_share_group_offsets("g")).values()
        assert (sum(each.start_offset for each in offsets), {each.lag for each in offsets}) == (9, {0})
        assert await read("--timeout-ms 100") == []
