"""`rk lint` on stored ACLs. `tests/compatibility/test_migration_names.py` runs it beside nodes of release 0.2.0."""

from __future__ import annotations

import json

import pytest

from raftkafka.adapters.raft import snapshot as raft_snapshot
from raftkafka.adapters.raft.library import COMMAND_NO_OP
from raftkafka.metadata import snapshot as image_snapshot
from raftkafka.metadata.commands import AddAcl, AlterClientQuotas, SetIpRate
from tests.support.archives import FROZEN, Archive
from tests.support.nodes.security import AUTHORIZER
from tests.support.rk_in_process import rk_in_process
from tests.support.security.named_callers import rule
from tests.support.security.subjects import former_spelling, java_spelling
from tests.unit.metadata.clusters import Cluster


@pytest.fixture
def file(tmp_path):
    path = tmp_path / "server.properties"
    path.write_text(f"authorizer.class.name={AUTHORIZER}\nlog.dirs={tmp_path}/data\nsuper.users=User:admin\n")
    return path


def store(file, *commands):
    """Give the node the Raft files of release 0.2.0, with a later snapshot that holds these commands."""
    Archive(FROZEN / "461d662" / "transactions.tar.xz").unpack(file.parent / "frozen")
    (found,) = file.parent.glob("frozen/**/__cluster_metadata")
    found.parent.rename(file.parent / "data")
    cluster, no_op = Cluster(), bytes([COMMAND_NO_OP])
    cluster.apply(*commands)
    state = b"".join(image_snapshot.pieces(cluster.image))
    snapshot = raft_snapshot.Snapshot(previous=(no_op, 9_998, 9), last=(no_op, 9_999, 9), state=state, voters=b"")
    path = file.parent / "data" / "__cluster_metadata" / raft_snapshot.FILE_NAME
    path.write_bytes(raft_snapshot.encode(snapshot))
    return path


def findings(*arguments):
    code, out, _ = rk_in_process("lint", "--json", *arguments)
    assert code == 0
    found = json.loads(out)["findings"]
    return [
        (each["level"], each["text"]) for each in found if "stored" in each["text"] or "super.users" in each["text"]
    ]


def test_each_changed_or_idle_entry_is_reported_once_and_nothing_is_written(file):
    reported = {
        rule("DENY", "a", host="10.0.0.0/8"): "DENY 'User:* may not all topic a, from 10.0.0.0/8' has no effect in",
        rule("ALLOW", "b", host="0:0:0:0:0:0:0:1"): "from 0:0:0:0:0:0:0:1' has no effect in",
        rule("ALLOW", "c", java_spelling("alice")): "topic c' has no effect in",
        rule("DENY", "d", host="localhost"): "from localhost' can never match",
        rule("DENY", "e", "CN=a, O=b"): "topic e' probably never matches",
        rule("DENY", "f", "team-*"): "topic f' probably never matches",
    }
    unchanged = [rule("ALLOW", "g", former_spelling("alice"), "::1"), rule("DENY", "h", host="10.0.0.1")]
    store(
        file,
        *[AddAcl(acl=each) for each in (*reported, *unchanged)],
        *[SetIpRate(address=each, rate=1.0) for each in ("0:0:0:0:0:0:0:2", "::3", "")],
        AlterClientQuotas(user=java_spelling("bob"), client_id=None, quotas={"producer_byte_rate": 1.0}),
    )
    before = {each: each.stat().st_mtime_ns for each in file.parent.rglob("*")}
    found = findings(file)
    expected = [*reported.values(), "address 0:0:0:0:0:0:0:2 has no effect", "CN=bob has no effect"]
    assert [sum(words in text for _, text in found) for words in expected] == [1] * len(found)
    assert {level for level, _ in found} == {"warning"}
    assert {each: each.stat().st_mtime_ns for each in file.parent.rglob("*")} == before
    assert findings(file, "--no-acls") == []


def test_metadata_that_is_missing_or_damaged_is_not_passed_over_in_silence(file):
    assert findings(file) == [("note", "the stored ACLs are not checked: this node has no metadata on this machine")]
    store(file, AddAcl(acl=rule("DENY", "a"))).write_bytes(b"damaged")
    ((level, text),) = findings(file)
    assert level == "warning"
    assert text.startswith("the stored ACLs are not checked: ")


def test_a_super_user_in_javas_spelling_is_reported(file):
    file.write_text(file.read_text().replace("admin", f"{java_spelling('a')};User:{former_spelling('b')}"))
    warnings = [text for level, text in findings(file) if level == "warning"]
    assert warnings == [
        f"super.users: User:{java_spelling('a')} has no effect in release 0.2.0, and applies from 0.3.0 on"
    ]
