"""`rk link resend` produces the decided records of the named topics, or none."""

from __future__ import annotations

import json
import random
from base64 import b64encode

from raftkafka.client import Admin, TopicPartition
from raftkafka.model.api.offsets import LATEST
from tests.support.rk import rk_async

HEADERS = [{"name": "trace", "value": None}]
LINES = [
    {"topic": "resent", "partition": 1, "timestamp": 1_900_000_000_000, "key": "k", "value": "one", "headers": HEADERS},
    {"topic": "resent", "partition": 1, "value": "open", "undecided": True},
    {"topic": "other", "partition": 0, "value": "elsewhere"},
    {"topic": "resent", "partition": 9, "value_base64": "/w=="},
]


async def test_only_a_whole_file_is_resent_and_only_its_decided_records(shared_single, tmp_path):
    async def resend(text, topic="resent", code=1, encoding="utf-8"):
        (file := tmp_path / "left-behind.jsonl").write_text(text, encoding)
        return await rk_async("link", "resend", file, "--topic", topic, servers=shared_single.bootstrap, code=code)

    await shared_single.create_topic("resent", partitions=2, message_timestamp_after_max_ms=str(2**62))
    text = "".join(f"{json.dumps(each)}\n" for each in LINES)
    assert "line 5: not JSON" in (await resend(text + '{"topic": "res')).stderr
    assert 'line 5 has no "topic"' in (await resend(text + '{"value": "v"}')).stderr
    assert "no decided record of the topic 'resend'" in (await resend(text, "resend")).stderr
    done = await resend(text, code=0, encoding="utf-16")
    assert (done.stdout, done.stderr) == ("resent: produced 2 records\n", "rk: left out 1 undecided record\n")

    read = await rk_async(
        "consume", "resent", "--from-beginning", "--until-end", "--json", servers=shared_single.bootstrap
    )
    binary, first = sorted(map(json.loads, read.stdout.splitlines()), key=lambda each: each["key"] or "")
    assert {name: first[name] for name in LINES[0]} == LINES[0]
    assert binary["value_base64"] == "/w=="


async def test_nothing_is_resent_if_retention_would_delete_a_record(shared_single, tmp_path):
    lines = [{"topic": "expiring", "value": "new"}, {"topic": "expiring", "timestamp": 5, "value": "old"}]
    (file := tmp_path / "left-behind.jsonl").write_text("".join(f"{json.dumps(each)}\n" for each in lines))
    words = ("link", "resend", file, "--topic", "expiring")
    refused = await rk_async(*words, servers=shared_single.bootstrap, code=1)
    assert ("line 2 is" in refused.stderr, "retention.ms=-1" in refused.stderr) == (True, True)
    async with Admin(shared_single.bootstrap) as admin:
        (end,) = (await admin.list_offsets({TopicPartition("expiring", 0): LATEST})).values()
    assert end.offset == 0
    assert "produced 2 records" in (await rk_async(*words, "--accept-expiry", servers=shared_single.bootstrap)).stdout


def write_noise(file, topic, sizes):
    values = [b64encode(random.randbytes(size)).decode() for size in sizes]
    file.write_text(
        "".join(f"{json.dumps({'topic': topic, 'partition': 0, 'value_base64': each})}\n" for each in values)
    )


async def end_of(cluster, topic):
    async with Admin(cluster.bootstrap) as admin:
        (row,) = (await admin.list_offsets({TopicPartition(topic, 0): LATEST})).values()
        return row.offset


async def test_records_may_be_as_large_as_their_topic_allows(shared_single, tmp_path):
    """A batch of one record without a key adds 74 bytes at most."""
    file, env = tmp_path / "left-behind.jsonl", {"XDG_CONFIG_HOME": str(tmp_path)}
    await rk_async("profile", "create", "active", servers=shared_single.bootstrap, env=env)
    for topic, limit, sizes in (("roomy", 3_000_000, [9, 3_000_000 - 74, 9]), ("narrow", 5_000, [1_000] * 300)):
        await shared_single.create_topic(topic, max_message_bytes=str(limit))
        write_noise(file, topic, sizes)
        await rk_async("link", "resend", file, "--topic", topic, "--profile", "active", env=env)
        assert await end_of(shared_single, topic) == len(sizes)


async def test_nothing_is_produced_behind_a_large_record_that_is_refused(shared_single, tmp_path):
    await shared_single.create_topic("refusing")
    write_noise(file := tmp_path / "left-behind.jsonl", "refusing", [9, 2_000_000, 9])
    failed = await rk_async("link", "resend", file, "--topic", "refusing", servers=shared_single.bootstrap, code=1)
    for words in ("line 2: ", "rk config set max.message.bytes=", "produced 1 record;"):
        assert words in failed.stderr
    assert await end_of(shared_single, "refusing") == 1
