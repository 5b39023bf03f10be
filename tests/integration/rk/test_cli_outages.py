"""While one of three brokers is down, a command prints its whole result or fails. Reports on the cluster keep working."""

from __future__ import annotations

import asyncio
import json
import re
import urllib.request

from confluent_kafka.admin import AdminClient

from raftkafka.client import Admin, Producer, TopicPartition
from tests.support.command_lines.commands import RK, SCRIPTS, run
from tests.support.nodes.security import AUTHORIZER
from tests.support.waiting import eventually

PATIENT_MS, SHORT_MS = 30_000, 300
READING = re.compile(r"[ -](list|describe|show|status|export|find-hanging)\b|get-offsets|--from-beginning --timeout-ms")
REPORTING = re.compile(r"rk (cluster (status|may-stop)|why|topic describe)|kafka-metadata-quorum")
NEVER_FENCED = {"broker.session.timeout.ms": "600000", "controller.probe.timeout.ms": "600000"}
GROUPS = ["billing", *(f"group-{number}" for number in range(6))]


async def fill(cluster):
    """Every broker is the only one with a part of the topic, of the groups and of the transactions."""
    await cluster.ready()
    await cluster.create_topic("orders", partitions=3, replicas=1)
    async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
        for partition in range(3):
            await producer.send_and_wait("orders", b"%d" % partition, partition=partition)
        for group in GROUPS:
            await admin.alter_consumer_group_offsets(group, {TopicPartition("orders", each): 0 for each in range(3)})
        await admin.fence_producers(GROUPS)
        billing, *_ = await admin.describe_groups(GROUPS)
        return min({1, 2, 3} - {billing.coordinator, await cluster.controller()})


def test_a_result_is_whole_or_the_command_fails(new_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    sizes = {"num.partitions": "3", "replication.factor": "1"}
    internal = {
        f"{it}.{key}": value for it in ("offsets.topic", "transaction.state.log") for key, value in sizes.items()
    }
    cluster = new_cluster(3, {**internal, **NEVER_FENCED, "transaction.state.log.min.isr": "1"})
    cluster.start()
    lost = asyncio.run(fill(cluster))
    others = ",".join(each.address for each in cluster.places if each.node_id != lost)
    lines = [each for each in (*RK, *SCRIPTS) if READING.search(each) and not REPORTING.match(each)]
    lines = [each.replace("--timeout-ms 50", "--timeout-ms 1000") for each in lines]
    whole = {line: done.out for line in lines if (done := run(line, others, PATIENT_MS)).code == 0}
    assert all(group in whole[line] for group in GROUPS for line in ("rk group list", "rk transaction list"))

    def check():
        failed = set()
        for line, out in whole.items():
            done = run(line, others, SHORT_MS)
            if done.code:
                failed.add(line)
            else:
                assert sorted(done.out.splitlines()) == sorted(out.splitlines()), line
        assert failed >= {"rk group list", "rk transaction list", "rk group describe billing"}
        assert failed >= {"rk transaction find-hanging", "kafka-get-offsets.sh --topic orders"}

    cluster.pause(lost)
    check()
    done = run("rk topic describe orders --json", others, 1_000)
    assert (done.code, json.loads(done.out)["topics"][0]["offsets"]) == (1, None)
    assert "no answer in time about orders-" in done.err

    async def is_leaderless():
        async with Admin(others) as admin:
            return any(each.leader_id < 0 for each in (await admin.describe_topics(["orders"]))[0].partitions)

    cluster.resume(lost)
    asyncio.run(cluster.stop(lost))
    asyncio.run(eventually(is_leaderless, "the controller has noticed"))
    check()
    for line in ("rk cluster status", "rk why group billing", "rk topic describe orders"):
        done = run(line, others, PATIENT_MS)
        assert (done.code, "leader" in done.out + done.err) == (0, True), line

    async def available():
        async with Admin(others) as admin:
            return {each.group_id for each in await admin.list_groups(allow_offline=True)}

    known = asyncio.run(available())
    assert {"billing"} <= known < set(GROUPS)
    for line in ("rk group list", "rk transaction list", "rk group describe --state"):
        done = run(line, others, 3_000)
        shown = {each for each in GROUPS if each in done.out}
        assert (done.code, "cannot be listed" in done.err) == (1, True), line
        assert shown == known if "group" in line else set() < shown < set(GROUPS), line
    kafkas = AdminClient({"bootstrap.servers": others})
    assert kafkas.list_consumer_groups(request_timeout=PATIENT_MS / 1000).result().errors
    del kafkas
    for what in ("groups", "transactions"):
        url = f"{cluster.http_url(min({1, 2, 3} - {lost}))}/api/v1/{what}"
        with urllib.request.urlopen(url, timeout=PATIENT_MS / 1000) as response:
            assert json.load(response)["complete"] is False


def test_a_script_creates_and_describes_its_topic_and_nothing_is_audited_as_refused(new_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    cluster.start()
    asyncio.run(cluster.ready())

    def cli(line):
        return run(f"rk {line}", cluster.bootstrap, PATIENT_MS)

    first = json.loads(cli("topic create t --partitions 2 --if-not-exists --json").out)
    again = cli("topic create t --partitions 3 --config retention.ms=1 --if-not-exists --json")
    assert (first["created"], again.code, json.loads(again.out)) == (True, 0, first | {"created": False})
    assert "keeps its 2 partitions" in again.err
    assert "--config is not applied" in again.err
    assert cli("topic create t --if-not-exists") == (0, "Topic t exists already.\n", "")
    assert cli("topic create t").code == cli("topic create u --replication-factor 2 --if-not-exists").code == 1

    assert cli("acl allow describe --user ANONYMOUS --topic t").code == 0
    assert "last administrator" in cli("acl allow all --user other --cluster").err
    (tmp_path / "password").write_text("a password")
    assert cli(f"user set other --password-file {tmp_path / 'password'}").code == 0
    assert cli("acl allow all --user other --cluster").code == 0
    done = cli("topic describe t")
    assert (done.code, done.out.split()[-3:]) == (0, ["0", "0", "-"])
    assert '"refused"' not in cluster.node_log(1)
    assert run("kafka-log-dirs.sh --describe", cluster.bootstrap, PATIENT_MS).code == 1
    asyncio.run(cluster.logged(1, '"refused"'))


def test_the_right_to_create_is_enough_for_a_topic_that_exists(new_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    cluster.start()
    asyncio.run(cluster.ready())

    def cli(line):
        return run(f"rk {line}", cluster.bootstrap, PATIENT_MS)

    assert cli("topic create t").code == cli("acl allow create --user ANONYMOUS --topic t").code == 0
    assert cli("topic create t --if-not-exists") == (0, "Topic t exists already.\n", "")
    done = cli("topic create t --partitions 3 --if-not-exists --json")
    unknown = dict.fromkeys(["topic_id", "partitions", "replication_factor"])
    assert (done.code, json.loads(done.out)) == (0, {"topic": "t", "created": False, **unknown})
    assert "needs DESCRIBE" in done.err


def test_a_purge_without_one_leader_says_that_it_may_be_partial(new_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = new_cluster(3, {})
    cluster.start()

    async def lose_one_leader():
        await cluster.ready()
        await cluster.create_topic("orders", partitions=3, replicas=1)
        await cluster.stop(min({2, 3} - {await cluster.controller()}))

        async def is_leaderless():
            return any(each.leader_id < 0 for each in (await cluster.topic("orders")).partitions)

        await eventually(is_leaderless, "a partition has no leader")

    asyncio.run(lose_one_leader())
    done = run("rk topic purge orders", cluster.place(1).address, 3_000)
    assert done.code == 1
    assert "other partitions may have lost their records" in done.err
