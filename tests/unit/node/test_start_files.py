"""A running node notices the files that it could not start with."""

from __future__ import annotations

import os
from dataclasses import replace

import pytest

from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.model.features import SUPPORTED
from raftkafka.model.settings.values import Origin
from raftkafka.node.main import load_settings
from raftkafka.node.secret_files import warn_of_byte_order_marks
from raftkafka.node.start_files import StartFiles

SETTINGS = """cluster.secret.file=secret
http.auth.token.file=token
object.store.url=s3://bucket/cluster
object.store.access.key=made-up
object.store.secret.key.file=key
"""


@pytest.fixture
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("secret", "secret.also-accepted", "token", "key"):
        (tmp_path / name).write_text(f"the made-up content of {name}")
    path = tmp_path / "server.properties"
    path.write_text(SETTINGS)
    return StartFiles(
        replace(load_settings(str(path)), origin=Origin(path=path)), {}, MetadataStore(features=SUPPORTED)
    )


@pytest.mark.parametrize("name", ["server.properties", "secret", "secret.also-accepted", "token", "key"])
def test_an_unreadable_file_is_a_problem_until_it_returns(files, tmp_path, name):
    assert files.problems() == ()
    path = tmp_path / name
    kept = path.rename("kept")
    path.symlink_to("nowhere")
    (problem,) = files.problems()
    assert problem.prevents_restart
    assert f"{name}: cannot be read" in problem.text
    kept.replace(path)
    assert files.problems() == ()


def test_a_new_listener_needs_its_certificate(files, tmp_path):
    (tmp_path / "server.properties").write_text(
        f"{SETTINGS}listeners=SSL://127.0.0.1:9092\nssl.keystore.location=node.pem"
    )
    assert ["node.pem: cannot be read" in each.text for each in files.problems()] == [True]


def test_a_pipe_is_not_read_again(files, tmp_path):
    (tmp_path / "secret").unlink()
    os.mkfifo("secret")
    assert files.problems() == ()


@pytest.mark.usefixtures("files")
def test_a_byte_order_mark_stays_in_a_secret_with_a_warning(tmp_path, caplog):
    (tmp_path / "token").write_text("a made-up token from Notepad", encoding="utf-8-sig")
    settings = load_settings("server.properties")
    warn_of_byte_order_marks(settings)
    assert settings.http_auth_token == (tmp_path / "token").read_bytes()
    assert [each.split()[0] for each in caplog.messages if "byte-order mark" in each] == ["http.auth.token.file"]
