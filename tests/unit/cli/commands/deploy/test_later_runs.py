"""What later runs of `rk deploy` do unasked, and what they do not repeat."""

from __future__ import annotations

import shutil
from datetime import UTC, datetime
from pathlib import Path

import pytest

from raftkafka.operations.deploy.directory import Update, end_of
from raftkafka.operations.deploy.wishes import Wishes, described_in, draft_of
from tests.support.rk_in_process import rk_in_process

pytestmark = pytest.mark.long

HOSTS = ("a.example", "b.example", "c.example")
OUT = Path("cluster")
KEYSTORE = OUT / "a.example/node-1.pem"


@pytest.fixture(autouse=True)
def _own_home(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.chdir(tmp_path)


def deploy(*words, code=0):
    done = rk_in_process("deploy", *words)
    assert done.code == code, done
    return done


@pytest.mark.parametrize(("days", "left"), [(29, 364), (32, 31)])
def test_any_run_renews_a_certificate_near_its_end(days, left):
    deploy(*HOSTS, "--days", str(days))
    deploy()
    assert (end_of(KEYSTORE.read_bytes()) - datetime.now(UTC)).days == left


def test_a_certificate_stays_if_a_new_one_would_last_no_longer_or_cannot_be_ours():
    deploy(*HOSTS, "--days", "10")
    before = KEYSTORE.read_bytes()
    deploy("--days", "10")
    assert KEYSTORE.read_bytes() == before
    deploy(*HOSTS, "--days", "10", "--out", "another")
    shutil.copy("another/a.example/node-1.pem", KEYSTORE)
    assert "a.example is valid only until" in deploy().err
    assert KEYSTORE.read_bytes() == Path("another/a.example/node-1.pem").read_bytes()
    KEYSTORE.write_bytes(before)
    (OUT / "certs/ca-key.pem").unlink()
    assert "with the CA's key" in deploy().err


def test_a_host_is_added_by_its_name_alone():
    deploy(*HOSTS)
    refusal = deploy("d.example", code=1).err
    assert "--add d.example" in refusal
    assert "--remove" not in refusal
    for _ in range(2):
        deploy("--add", "d.example")
    deploy("--add", "x.example", "--replace", "b.example")
    assert [node.host for node in described_in(OUT).nodes] == ["a.example", "x.example", "c.example", "d.example"]


def test_advice_is_given_once():
    assert "object.store.url" in deploy(*HOSTS, "--backup", "file:///srv/backup").err
    assert "object.store.url" not in deploy().err


def test_a_plain_restart_takes_no_change():
    assert "--set needs --install" in deploy("--restart", "--set", "num.partitions=2", code=2).err
    assert "no cluster in the directory" in deploy("--restart", code=1).err


def deploy_with_store():
    Path("key").write_text("the store's key")
    store = ("--backup", "s3://bucket", "--set", "object.store.access.key=me", "--store-secret-file", "key")
    deploy(*HOSTS, *store, "--set", "object.store.region=here")


def test_a_deleted_key_of_the_store_leaves_the_settings():
    deploy_with_store()
    (OUT / "secrets/store.secret").unlink()
    deploy("--set", "object.store.access.key=")
    assert "store.secret" not in (OUT / "a.example/server-1.properties").read_text()


def test_a_copy_from_git_gives_the_same_settings_and_no_bundle():
    deploy_with_store()
    shutil.rmtree(OUT / "secrets")
    for path in (OUT / "certs/ca-key.pem", OUT / "admin.properties", KEYSTORE):
        path.unlink()
    assert "admin.password and cluster/secrets/prometheus.password are missing" in deploy("--install", code=1).err

    nothing = {"hosts": (), "replaced": None, "removed": (), "settings": {}, "host_settings": {}, "store_secret": None}
    wishes = Wishes(**nothing, renews=False, days=365, edited=None, installs=True)
    draft = draft_of(OUT, wishes)
    assert (draft.cluster, draft.notes) == (draft.stored, ())
    passwords = {"admin": "unknown", "prometheus": "unknown"}
    preview = Update(OUT, draft, wishes, cluster_secret=b"s" * 32, store_secret=b"the hosts'", stand_ins=passwords)
    bundle = preview.bundle(draft.cluster.nodes[0])
    assert bundle["server-1.properties"] == (OUT / "a.example/server-1.properties").read_bytes()
    assert (bundle["store.secret"], bundle["node-1.pem"], preview.has_passwords) == (b"the hosts'", b"", False)
    assert not (OUT / "secrets").exists()
