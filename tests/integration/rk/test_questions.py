"""On a terminal, `rk` asks before each deletion that cannot be undone, and deletes only after a yes."""

from __future__ import annotations

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from raftkafka.client import Producer
from tests.support.nodes.security import AUTHORIZER
from tests.support.rk import rk, rk_on_terminal
from tests.support.rk_in_process import rk_in_process
from tests.support.security.forwarded_rights import PROPERTIES
from tests.support.waiting import wait_until

QUESTION = "It cannot be undone. Delete? [y/N] "
DECLINED = 130


class Shell:
    def __init__(self, cluster):
        self.servers = cluster.bootstrap

    def piped(self, line, **options):
        return rk(*line.split(), servers=self.servers, **options).stdout

    def terminal(self, line, typed="", code=0):
        return rk_on_terminal(*line.split(), servers=self.servers, typed=typed, code=code)

    def declined(self, line, typed="n\n"):
        shown = self.terminal(line, typed, DECLINED)
        assert f"This deletes from the cluster at {self.servers}:" in shown
        assert f"{QUESTION}rk: nothing was deleted" in shown
        return shown

    def values(self, topic):
        return sorted(self.piped(f"consume {topic} --from-beginning --until-end").split())


@pytest.fixture
def shell(shared_single):
    shell = Shell(shared_single)
    shell.piped("topic create t -p 2 -r 1")
    shell.piped("produce t --partition 0", stdin="a\nb\nc\n")
    shell.piped("produce t --partition 1", stdin="d\ne\n")
    return shell


def test_a_topic_goes_only_after_a_yes(shell):
    for typed in ("n\n", "\n", "", "yellow\n"):
        assert "topic t with 5 records in 2 partitions" in shell.declined("topic delete t", typed)
    assert shell.values("t") == list("abcde")
    assert shell.terminal("topic delete t", "y\n").endswith(f"{QUESTION}Deleted topic t.\n")
    assert shell.piped("topic list") == ""


def test_nothing_is_asked_with_yes_or_without_a_terminal(shell):
    assert shell.terminal("topic delete-records t --before 1 --partition 0 --yes") == "t-0 begins at offset 1.\n"
    done = rk("topic", "delete", "t", servers=shell.servers, stdin="n\n")
    assert (done.stdout, done.stderr) == ("Deleted topic t.\n", "")


def test_records_go_only_after_a_yes(shell):
    shown = shell.declined("topic delete-records t --before 2")
    assert "everything below offset 2 in each partition of topic t: 4 records" in shown
    assert "everything in topic t: 5 records" in shell.declined("topic purge t")
    assert shell.values("t") == list("abcde")
    assert "t-0 begins at offset 3.\nt-1 begins at offset 2.\n" in shell.terminal("topic purge t", "yes\n")
    assert shell.values("t") == []


def create_again(shell):
    shell.piped("topic delete t")
    shell.piped("topic create t -p 2 -r 1")
    shell.piped("produce t", stdin="new\n")


def answer_after(monkeypatch, meanwhile):
    async def agree_late(losses, servers):
        meanwhile()

    for module in ("questions", "commands.apply", "commands.config.command"):
        monkeypatch.setattr(f"raftkafka.cli.{module}.will_ask", lambda **_: True)
    for module in ("questions", "commands.apply"):
        monkeypatch.setattr(f"raftkafka.cli.{module}.ask_to_delete", agree_late)


@pytest.fixture
def files(tmp_path, monkeypatch):
    (tmp_path / "none.yaml").write_text("topics: {}\nversion: 1\n")
    (tmp_path / "short.yaml").write_text("topics: {t: {configs: {retention.ms: 1h}}}\nversion: 1\n")
    monkeypatch.chdir(tmp_path)


@pytest.mark.usefixtures("files")
@pytest.mark.parametrize(
    "line",
    [
        "topic delete t",
        "topic purge t",
        "config set retention.ms=1h --topic t",
        "apply none.yaml --allow-topic-deletion",
        "apply short.yaml --allow-shorter-retention",
    ],
)
def test_a_yes_does_not_apply_to_a_topic_that_was_created_again_meanwhile(shell, monkeypatch, line):
    answer_after(monkeypatch, lambda: create_again(shell))
    done = rk_in_process(*line.split(), "--bootstrap-server", shell.servers)
    assert done.code == 1
    assert "created again after the question" in done.err
    assert shell.values("t") == ["new"]
    assert "retention.ms" not in shell.piped("export")


@pytest.mark.usefixtures("files")
@pytest.mark.parametrize("line", ["topic delete t", "topic purge t", "apply none.yaml --allow-topic-deletion"])
def test_the_broker_spares_a_new_topic_that_the_command_has_not_seen(shell, monkeypatch, line):
    async def see_nothing(*_):
        pass

    answer_after(monkeypatch, lambda: create_again(shell))
    monkeypatch.setattr("raftkafka.client.admin.asked_topics.AskedTopics.check_same", see_nothing)
    done = rk_in_process(*line.split(), "--bootstrap-server", shell.servers, "--timeout-ms", "8000")
    assert (done.code, "UNKNOWN_TOPIC_ID" in done.err) == (1, True), done.err
    assert shell.values("t") == ["new"]


def test_a_yes_does_not_cancel_a_record_of_a_schedule_that_was_created_again(shell, monkeypatch):
    async def send_later():
        async with Producer(shell.servers) as producer:
            await producer.send("t", b"later", partition=0, delay=3_600)

    def schedule_again():
        shell.piped("topic delete __schedule.t")
        with ThreadPoolExecutor() as pool:  # the command's event loop is running
            pool.submit(asyncio.run, send_later()).result()

    asyncio.run(send_later())
    answer_after(monkeypatch, schedule_again)
    line = "schedule cancel t --partition 0 --offset 0"
    done = rk_in_process(*line.split(), "--bootstrap-server", shell.servers)
    assert (done.code, "__schedule.t was deleted and created again" in done.err) == (1, True), done.err
    assert "1 waiting record" in shell.declined("topic delete __schedule.t")


def test_a_yes_does_not_apply_to_an_acl_that_was_added_meanwhile(new_cluster, monkeypatch):
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"})
    cluster.start()
    asyncio.run(cluster.ready())
    shell = Shell(cluster)
    shell.piped("acl allow read --user ann --topic a")
    answer_after(monkeypatch, lambda: shell.piped("acl allow read --user ann --topic b"))
    done = rk_in_process("acl", "remove", "--user", "ann", "--bootstrap-server", shell.servers)
    assert (done.code, "added after the question: User:ann may read topic b" in done.err) == (1, True), done.err
    assert shell.piped("export").count("User:ann") == 2


def test_a_dry_run_deletes_nothing_and_foresees_refusals(shell):
    assert "t-1 would lose 2 records, and begin at offset 2." in shell.terminal("topic purge t --dry-run")
    planned = json.loads(shell.piped("topic delete-records t --partition 0 --before 2 --dry-run --json"))
    assert planned == {
        "topic": "t",
        "partitions": [{"partition": 0, "low_watermark": 2, "records": 2}],
        "dry_run": True,
    }
    assert "t-1 ends at 2, before offset 3" in shell.terminal("topic delete-records t --before 3 --dry-run", code=1)
    assert "no partition 2" in shell.terminal("topic delete-records t --partition 2 --before 1 --dry-run", code=1)
    shell.piped("topic create c --config cleanup.policy=compact")
    assert "does not include delete" in shell.terminal("topic purge c --dry-run", code=1)
    assert shell.values("t") == list("abcde")


async def test_the_question_names_waiting_records(shell):
    async with Producer(shell.servers) as producer:
        await asyncio.gather(*[producer.send("t", b"later", partition=0, delay=3_600) for _ in range(2)])
    declined = partial(asyncio.to_thread, shell.declined)
    assert "__schedule.t is emptied, and its 2 waiting records will never be" in await declined("topic delete t")
    assert "and will still deliver 2 waiting records" in await declined("topic purge t")
    for action in ("delete", "purge"):
        assert "; 2 waiting records will never be delivered" in await declined(f"topic {action} __schedule.t")
    assert "offset 1 of partition 0" in await declined("schedule cancel t --partition 0 --offset 1")
    assert "; 2 waiting records" in await declined("topic delete t __schedule.t")


def test_a_group_keeps_its_offsets_after_a_no(shell):
    shell.piped("consume t --group g --from-beginning --max-messages 5")
    before = shell.piped("group describe g")
    assert "group g with its offsets" in shell.declined("group delete g")
    assert "the offsets of group g in topic t, partition 1" in shell.declined("group delete-offsets g --topic t:1")
    assert shell.piped("group describe g") == before
    assert "Deleted group g." in shell.terminal("group delete g", "y\n")


def test_schemas_and_restores_are_asked_about(shell):
    assert "subject s with all its versions; its records can still be" in shell.declined("schema delete s")
    assert "version 2 of subject s; its records may become" in shell.declined("schema delete s/2 --permanent")
    assert "the running restore" in shell.declined("backup cancel")


def test_apply_changes_nothing_after_a_no(shell, tmp_path):
    file = tmp_path / "cluster.yaml"
    file.write_text("version: 1\ntopics:\n  new: {}\n")
    assert "topic t with 5 records" in shell.declined(f"apply {file} --allow-topic-deletion")
    assert shell.piped("topic list") == "t\n"
    assert QUESTION not in shell.terminal(f"apply {file} --allow-topic-deletion --dry-run")
    assert QUESTION not in shell.terminal(f"apply {file} --keep-unlisted")
    file.write_text("version: 1\ntopics:\n  t: {configs: {retention.ms: 3600000}}\n")
    assert "older records of topic t" in shell.declined(f"apply {file} --keep-unlisted --allow-shorter-retention")
    shell.terminal(f"apply {file} --allow-shorter-retention --allow-topic-deletion", "y\n")
    wait_until(lambda: shell.piped("topic list") == "t\n", "the unlisted topic is gone")


def test_a_config_that_deletes_records_needs_a_yes(shell):
    shell.piped("config set retention.ms=30d --topic t")
    before = shell.piped("config describe --topic t --all")
    for line, why in {
        "set retention.ms=7d --topic t": "topic t: retention.ms goes from 2592000000 to 604800000",
        "set cleanup.policy+=compact --topic t": "cleanup.policy goes from delete to delete,compact",
        "delete retention.ms --topic t": "to 604800000, the default of broker",
        "set log.retention.bytes=1GB --all-brokers": "retention.bytes goes from unlimited to 1000000000",
        "delete log.retention.ms --broker 1": "without log.retention.ms may keep less",
    }.items():
        assert why in shell.declined(f"config {line}")
    assert shell.piped("config describe --topic t --all") == before
    assert shell.terminal("config set retention.ms=1d --topic t", "y\n").endswith("=86400000 for topic t.\n")


def test_other_configs_need_no_yes(shell):
    for line in ("set retention.ms=30d", "set retention.ms=1h --validate-only", "delete retention.bytes segment.ms"):
        assert QUESTION not in shell.terminal(f"config {line} --topic t")
    assert QUESTION not in shell.terminal("config set retention.ms=soon --topic t", code=1)


def test_the_question_names_the_profile(shell, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    rk("profile", "create", "prod", "--bootstrap-server", shell.servers)
    shown = rk_on_terminal("topic", "purge", "t", "--profile", "prod", servers=None, code=DECLINED)
    assert f"the cluster at {shell.servers} (profile prod):" in shown


async def test_users_and_acls_stay_after_a_no(new_cluster, tmp_path):
    cluster = new_cluster(3, {**PROPERTIES, "super.users": "User:ANONYMOUS"})
    cluster.start()
    await cluster.ready()
    shell = Shell(cluster)
    shell.piped("user set ann", stdin="heron\n")
    shell.piped("acl allow read --user ann --topic a")
    shell.piped("acl allow read --user * --topic b")
    shell.piped("acl deny read --user ann --topic b")
    before = wait_until(lambda: "deny" in (found := shell.piped("export")) and found, "the ACLs apply")
    assert "user ann with its password" in shell.declined("user delete ann")
    shown = shell.declined("acl remove --user ann")
    assert "User:ann may read topic a" in shown
    assert "topic b" not in shown, "that denial stays"
    (tmp_path / "cluster.yaml").write_text("version: 1\nusers: {}\n")
    assert "user ann" in shell.declined(f"apply {tmp_path}/cluster.yaml --allow-deletion")
    assert shell.piped("export") == before
    assert QUESTION not in shell.terminal("acl remove --user bob")
    assert "User:ann" in shell.terminal("acl remove --user ann", "y\n").partition(QUESTION)[2]
