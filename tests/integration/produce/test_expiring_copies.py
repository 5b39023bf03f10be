"""`rk produce --format json` writes no record of a copy that the topic's retention would delete."""

from __future__ import annotations

import json
import subprocess
import time
from functools import partial

import pytest

from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType, PatternType
from tests.support.rk import command, rk, rk_async
from tests.support.security.forwarded_rights import PROPERTIES, USER, operator
from tests.support.waiting import wait_until

DAY_MS = 86_400_000
ALL = ("--from-beginning", "--until-end")


def lines(*ages_ms):
    now_ms = int(time.time() * 1000)
    return "".join([json.dumps({"timestamp": now_ms - each, "value": "v" * 100}) + "\n" for each in ages_ms])


@pytest.fixture
def cli(shared_single):
    return partial(rk, servers=shared_single.bootstrap)


@pytest.mark.parametrize("source", ["pipe", "file", "redirect"])
def test_an_old_record_late_in_the_input_refuses_the_copy_into_a_new_topic(cli, shared_single, tmp_path, source):
    topic, text = f"late-{source}", lines(*[0] * 5_000, 30 * DAY_MS)
    (file := tmp_path / "saved.jsonl").write_text(text)

    def copy():
        words = ("produce", topic, "--format", "json", "--repartition", *(("--file", file) * (source == "file")))
        line = command(*words, servers=shared_single.bootstrap)
        with file.open() as opened:
            given = {"stdin": opened} if source == "redirect" else {"input": text * (source == "pipe")}
            return subprocess.run(line, capture_output=True, text=True, check=False, timeout=120, **given)

    refused = copy()
    assert (refused.returncode, "line 5001 is 30 d" in refused.stderr) == (1, True), refused.stderr
    assert cli("consume", topic, *ALL).stdout == ""
    cli(*refused.stderr.split("`")[1].split()[1:])
    assert copy().returncode == 0
    assert len(cli("consume", topic, *ALL).stdout.split()) == 5_001


def test_a_live_stream_is_sent_as_it_comes_and_stops_at_an_old_record(cli, shared_single):
    cli("topic", "create", "live")
    line = command("produce", "live", "--format", "json", servers=shared_single.bootstrap)
    with subprocess.Popen(line, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            process.stdin.write(lines(0))
            process.stdin.flush()
            wait_until(lambda: cli("consume", "live", *ALL).stdout, "the first record is sent")
            _, errors = process.communicate(lines(30 * DAY_MS, 0), timeout=120)
        finally:
            process.kill()
    assert (process.returncode, "line 2 is" in errors, "(1 lines acknowledged, 0 failed" in errors) == (1, True, True)


@pytest.mark.parametrize(
    ("config", "age_ms", "refusal"),
    [
        (f"retention.ms={DAY_MS}", DAY_MS - 300_000, "retention.ms"),
        ("retention.bytes=1000", 0, "retention.bytes"),
        ("message.timestamp.type=LogAppendTime", 30 * DAY_MS, None),
    ],
)
def test_the_topics_own_configs_decide(cli, config, age_ms, refusal):
    topic = config.partition("=")[0]
    cli("topic", "create", topic, "--partitions", 1, "--config", config)
    produce = partial(cli, "produce", topic, "--format", "json", stdin=lines(*[age_ms] * 20))
    if refusal is not None:
        assert f"{refusal}=-1" in produce(code=1).stderr
    produce(*["--accept-expiry"] * bool(refusal))
    assert len(cli("consume", topic, *ALL).stdout.split()) == 20


async def test_a_user_who_may_only_write_copies_old_records_only_on_request(new_cluster):
    cluster = new_cluster(3, PROPERTIES)
    cluster.start()
    await cluster.ready()
    async with operator(cluster) as admin:
        await admin.create_topic("t")
        place = {"resource_type": AclResourceType.TOPIC, "resource_name": "t", "pattern_type": PatternType.LITERAL}
        await admin.create_acls([AclBinding(**place, principal=USER, operation=AclOperation.WRITE)])
    produce = partial(rk_async, "produce", "t", "--format", "json", servers=cluster.bootstrap)
    await produce(stdin=lines(0))
    assert "DESCRIBE_CONFIGS" in (await produce(stdin=lines(DAY_MS), code=1)).stderr
    await produce("--accept-expiry", stdin=lines(DAY_MS))
