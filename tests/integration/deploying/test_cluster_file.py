"""`rk export` and `rk apply` against real nodes."""

from __future__ import annotations

import asyncio
import os
import subprocess
import time

import pytest

from raftkafka.cli.main import main
from raftkafka.client import Admin
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType
from tests.support import backups
from tests.support.clusters import Cluster
from tests.support.links.linked import link_to
from tests.support.nodes.security import AUTHORIZER, PASSWORD, SECURE
from tests.support.rk import command, rk
from tests.support.waiting import eventually

WITH_ACLS = {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}
EVERYTHING = """\
topics:
  no: {partitions: 2, configs: {retention.ms: -1, cleanup.policy: "compact, delete"}}
  1.10:
groups:
  007: {configs: {consumer.session.timeout.ms: 50000, share.renew.acknowledge.enable: False}}
users:
  admin:
  null: {password-file: passwords/null, mechanisms: {SCRAM-SHA-512: 8192}}
acls:
  - {principal: "User:null", allow: [Describe, DESCRIBE_CONFIGS], cluster: true}
  - {principal: "User:null", allow: describe-configs, group: "*"}
  - {principal: "User:null", allow: [describe, describe-configs], topic: "*"}
  - {principal: "User:*", deny: write, subject: "*", host: 192.0.2.0/24}
quotas:
  - {user: null, default-client-id: true, request_percentage: 120.5}
  - {ip: 192.0.2.1, connection_creation_rate: 10}
version: 1
"""


def at(cluster) -> tuple[str, ...]:
    return "--bootstrap-server", cluster.bootstrap, "--timeout-ms", "60000"


def apply(cluster, text: str, *options: str, **more) -> subprocess.CompletedProcess:
    return rk("apply", "-", *at(cluster), *options, stdin=f"{text}\nversion: 1", **more)


async def started(cluster):
    cluster.start()
    await cluster.ready()
    return cluster


async def test_a_secured_cluster_lives_in_a_file(tmp_path):
    cluster = Cluster(tmp_path / "cluster", 1, {}, security=SECURE)
    file, passwords = tmp_path / "cluster.yaml", tmp_path / "passwords"
    passwords.mkdir()
    (passwords / "null").write_text("its password\n", encoding="utf-8-sig")
    (passwords / "admin").write_text(PASSWORD, encoding="utf-8")

    def login(user: str, password: str) -> tuple[object, ...]:
        lines = [
            "security.protocol=SASL_SSL",
            f"ssl.ca.location={cluster.security.authority}",
            "sasl.mechanism=SCRAM-SHA-512",
        ]
        lines += [f"sasl.username={user}", f"sasl.password={password}"]
        (tmp_path / user).write_text("\n".join(lines), encoding="utf-8")
        return *at(cluster), "--command-config", tmp_path / user

    admin, viewer = login("admin", PASSWORD), login("null", "its password")
    try:
        await started(cluster)
        file.write_text(EVERYTHING, encoding="utf-8")
        rk("apply", file, "--server-properties", cluster.place(1).properties, "--password-dir", passwords)
        assert rk("apply", file, *admin).stdout == "Nothing to change.\n"
        exported = rk("export", *viewer).stdout
        assert "password" not in exported

        (passwords / "null").write_text("a new password\n", encoding="utf-8")
        assert "1 password cannot be compared: your user needs alter" in rk("apply", file, *viewer, "--check").stderr
        for option, code in (("--check", 3), ("--dry-run", 0), ("--yes", 0)):
            assert rk("apply", file, *admin, option, code=code).stdout.startswith("~ user null\n    ~ password\n")
        assert "SASL_AUTHENTICATION_FAILED" in rk("export", *viewer, code=1).stderr
        viewer = login("null", "a new password")
        assert rk("apply", file, *admin).stdout == "Nothing to change.\n"
        (passwords / "null").rename(passwords / "away")
        assert "user null needs a password" in rk("apply", file, *admin, code=1).stderr
        (passwords / "away").rename(passwords / "null")

        # The viewer may not change anything, and learns that before the first change.
        file.write_text(EVERYTHING.replace("  1.10:", "  1.10:\n  new:").replace("write", "read"), encoding="utf-8")
        refused = rk("apply", file, *viewer, code=1).stderr
        assert f"{file}:4: topic new" in refused
        assert "needs alter on the cluster" in refused

        file.write_text(
            "{topics: {}, groups: {}, users: {admin: {}}, acls: [], quotas: [], version: 1}", encoding="utf-8"
        )
        options = "--allow-deletion", "--allow-topic-deletion", "--allow-removed-denials"
        assert " ".join(options) in rk("apply", file, *admin, code=1).stderr
        assert rk("export", *admin).stdout == exported
        rk("apply", file, *admin, *options)
        assert "null" not in rk("export", *admin).stdout
        file.write_text(exported, encoding="utf-16")
        rk("apply", file, *admin, "--password-dir", passwords)
        assert rk("export", *viewer).stdout == exported

        hidden = AclBinding(
            resource_type=AclResourceType.TOPIC,
            resource_name="no",
            principal="User:null",
            operation=AclOperation.DESCRIBE,
            permission_type=AclPermission.DENY,
        )
        async with cluster.security.admin() as client:
            await client.create_acls([hidden])
        partial = rk("export", *viewer, code=1)
        assert (partial.stdout, "cannot see the whole cluster" in partial.stderr) == ("", True)
    finally:
        cluster.close()


async def test_nothing_changes_before_the_brokers_and_the_options_agree(new_cluster):
    cluster = await started(new_cluster(1, {"log.retention.hours": "1"}))
    reader, writer = os.pipe()
    os.close(reader)
    text = "topics: {t: {configs: {retention.ms: 7200000}}}\nquotas: [{user: u, request_percentage: 9}]\nversion: 1"
    pipes = {"stdin": subprocess.PIPE, "stdout": writer, "stderr": subprocess.PIPE}
    with subprocess.Popen(command("apply", "-", *at(cluster)), text=True, **pipes) as process:
        _, said = process.communicate(text)
    assert (process.returncode, "Traceback" in said) == (0, False), said
    os.close(writer)
    before = rk("export", *at(cluster)).stdout
    assert "retention.ms: 7200000" in before, "a closed pipe does not end the run"

    text = "topics:\n a:\n b: {replication-factor: 2}\n c:\n t:\n  configs: {remote.storage.enable: true}\n"
    text += "groups:\n g: {configs: {consumer.session.timeout.ms: 1}}"
    assert [each.split()[1] for each in apply(cluster, text, code=1).stderr.splitlines()[:-1]] == [
        "-:3:",
        "-:5:",
        "-:8:",
    ]
    text = "topics: {a: {}, t: {partitions: 3}}"
    assert "from 7200000 to 3600000, the default of broker 1" in apply(cluster, text, code=1).stdout
    assert apply(cluster, text, "--allow-shorter-retention", "--dry-run").stdout.endswith("3 changes, none made.\n")
    assert rk("export", *at(cluster)).stdout == before
    assert apply(cluster, text, "--allow-shorter-retention").stdout.endswith("Made 3 changes.\n")
    assert len((await cluster.topic("t")).partitions) == 3


def test_a_file_in_utf_8_is_applied_in_an_ascii_locale(shared_single, tmp_path):
    (tmp_path / "Zoë").write_text("secret")
    text = "scope: {prefixes: Zo}\nusers: {Zoë: {}, Zoé: {password-env: P}}"
    ascii_only = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0", "P": "sécret"}
    done = apply(shared_single, text, "--password-dir", tmp_path, env=ascii_only)
    assert done.stdout == "+ user Zo\\xeb\n+ user Zo\\xe9\nMade 2 changes.\n"
    assert apply(shared_single, text, "--password-dir", tmp_path, env={"P": "sécret"}).stdout == "Nothing to change.\n"
    apply(shared_single, "scope: {prefixes: Zo}\nusers: {}", "--allow-deletion")


async def test_a_run_that_fails_half_way_says_so_and_can_be_repeated(shared_single, tmp_path, monkeypatch, capsys):
    async def fail(admin, names):
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "no answer")

    await shared_single.create_topic("old")
    file = tmp_path / "cluster.yaml"
    file.write_text("topics: {new: {}}\nversion: 1", encoding="utf-8")
    words = ["apply", str(file), *at(shared_single), "--allow-topic-deletion"]
    with monkeypatch.context() as patch:
        patch.setattr(Admin, "delete_topics", fail)
        # The command runs its own event loop and installs a signal handler, which only the main thread may do.
        patch.setattr("raftkafka.cli.current_admin.run", asyncio.run)
        assert await asyncio.to_thread(main, words) == 1
    printed = capsys.readouterr()
    assert printed.out.startswith("+ topic new")
    assert "stopped after 1 of 2 changes" in printed.err
    assert rk(*words).stdout.splitlines()[::2] == ["- topic old", "Made 1 change."]


@pytest.mark.release
async def test_the_first_acls_of_an_open_cluster_do_not_lock_the_operator_out(new_cluster):
    cluster = await started(
        new_cluster(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    )
    others = "topics: {t: {}}\nacls:\n- {principal: 'User:u', deny: alter, cluster: true}"
    assert "needs --allow-lockout: User:ANONYMOUS loses alter" in apply(cluster, others, code=1).stdout
    own = "\n- {principal: 'User:ANONYMOUS', allow: all, cluster: true}"
    assert apply(cluster, others + own).stdout.endswith("Made 3 changes.\n")
    leaving = "--allow-deletion", "--allow-lockout"
    assert apply(cluster, others.replace("{t: {}}", "{t: {}, u: {}}"), *leaving).stdout.endswith("Made 2 changes.\n")
    assert "cannot see the whole cluster" in rk("export", *at(cluster), code=1).stderr


@pytest.mark.release
async def test_an_export_is_whole_or_fails_while_nodes_are_down(cluster):
    await cluster.create_topic("t", replicas=3, **{"retention.ms": "1000"})
    whole = rk("export", *at(cluster)).stdout
    await cluster.stop(3)
    assert rk("export", *at(cluster)).stdout == whole
    assert "broker 3, which does not answer" in apply(cluster, "topics: {t: {}}", code=1).stdout
    cluster.kill(2)

    async def has_no_controller() -> bool:
        async with Admin(cluster.place(1).address) as admin:
            return (await admin.describe_cluster()).controller_id < 0

    await eventually(has_no_controller, "node 1 is alone")
    alone = rk("export", "--bootstrap-server", cluster.bootstrap, "--timeout-ms", 8_000, code=1)
    assert (alone.stdout, "no contact with a controller" in alone.stderr) == ("", True), alone.stderr


@pytest.mark.release
async def test_a_linked_topic_is_exported_and_left_alone(new_cluster, single):
    await link_to(new_cluster(1), single, ["t"])
    assert rk("apply", "-", *at(single), stdin=rk("export", *at(single)).stdout).stdout == "Nothing to change.\n"
    assert "stays because link old mirrors it" in apply(single, "topics: {}", "--allow-topic-deletion").stderr
    assert "cannot change" in apply(single, "topics: {t: {partitions: 2}}", code=1).stderr


@pytest.mark.release
async def test_a_cluster_that_is_being_restored_is_not_exported(tmp_path, single):
    await backups.saved_cluster(tmp_path / "store")
    async with Admin(single.bootstrap) as admin:
        with backups.missing(*(tmp_path / "store").glob("*/backup/*.data")):
            await admin.restore_backup(backups.source_in(tmp_path / "store"))
            assert "being restored" in rk("export", *at(single), code=1).stderr
        await backups.until_restored(admin)
    assert "  t:" in rk("export", *at(single)).stdout


@pytest.mark.release
@pytest.mark.timeout(900)
async def test_1000_topics_and_2000_acls_export_equal_from_an_empty_cluster(new_cluster):
    source, empty = [await started(new_cluster(1, WITH_ACLS)) for _ in range(2)]
    names = [f"{number // 100}.{number % 100:02}" for number in range(1_000)]
    async with Admin(source.bootstrap) as admin:
        await admin.create_topics(
            [NewTopic(name=name, configs=(("retention.ms", str(10**9 + at)),)) for at, name in enumerate(names)]
        )
        await admin.create_acls(
            AclBinding(
                resource_type=AclResourceType.TOPIC,
                resource_name=name,
                principal=f"User:{permission.name}-{name}",
                operation=AclOperation.READ,
                permission_type=permission,
            )
            for name in names
            for permission in (AclPermission.ALLOW, AclPermission.DENY)
        )

    def timed(*words: object, **more) -> str:
        began = time.monotonic()
        printed = rk(*words, timeout_s=600, **more).stdout
        print(f"{words[0]}: {time.monotonic() - began:.1f} s")
        return printed

    exported = timed("export", *at(source))
    assert (exported.count("retention.ms"), exported.count("principal")) == (1_000, 2_000)
    assert timed("apply", "-", *at(empty), stdin=exported).endswith("Made 3000 changes.\n")
    assert timed("export", *at(empty)) == exported
    windows = "\ufeff" + exported.replace("\n", "\r\n").replace("[read]", "[READ]")
    assert timed("apply", "-", *at(empty), stdin=windows) == "Nothing to change.\n"
