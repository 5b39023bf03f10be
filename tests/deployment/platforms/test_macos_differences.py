"""Calls that macOS has, but that behave differently there."""

from __future__ import annotations

import errno
import fcntl
import os
import signal
import subprocess
import sys
from contextlib import closing

import psutil
import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model import topics
from raftkafka.operations.kafka_scripts import server_stop
from raftkafka.testing import BlockingCluster
from tests.support.device_sync import uncompiled_device_sync


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (0, ["full"]),
        (errno.ENOTSUP, ["full", "fsync"]),
        (errno.EIO, ["full", "raised"]),
        (errno.ENOSPC, ["full", "raised"]),
    ],
)
def test_fsync_replaces_an_unsupported_full_sync_but_not_a_failed_one(monkeypatch, error, expected):
    calls = []

    def full_sync(descriptor, command):
        calls.append("full")
        if error:
            raise OSError(error, "refused")

    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", full_sync)
    monkeypatch.delattr(os, "fdatasync", raising=False)
    monkeypatch.setattr(os, "fsync", lambda descriptor: calls.append("fsync"))
    try:
        uncompiled_device_sync().sync_content(7)
    except OSError:
        calls.append("raised")
    assert calls == expected


async def test_a_log_directory_can_be_created_under_a_link_such_as_tmp(tmp_path):
    (tmp_path / "private").mkdir()
    (tmp_path / "tmp").symlink_to("private")
    with closing(OsDisk()) as disk:
        disk.make_dir(f"{tmp_path}/tmp/kafka-logs")
        with closing(disk.open(f"{tmp_path}/tmp/kafka-logs/segment", create=True)) as file:
            await disk.sync([file])
            assert not file.is_new


def test_topics_that_differ_only_in_case_collide(monkeypatch):
    monkeypatch.setattr(topics, "IGNORES_CASE", True)
    with pytest.raises(Exception, match="file names ignore case"), BlockingCluster(topics=["orders", "Orders"]):
        pass


def test_server_stop_finds_a_broker_without_proc(tmp_path, monkeypatch):
    (tmp_path / "kafka-server-start.sh").write_text("print(flush=True); import sys; sys.stdin.read()")
    (tmp_path / "my server.properties").write_text("broker.id=7\n")
    command = [sys.executable, "kafka-server-start.sh", "my server.properties"]
    with subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as broker:
        broker.stdout.readline()
        # The script must see no process outside this test.
        monkeypatch.setattr(psutil, "process_iter", lambda: [psutil.Process(broker.pid)])
        assert server_stop.main(["--node-id=8"], proc=tmp_path / "missing") == 1
        assert server_stop.main(["--node-id=7"], proc=tmp_path / "missing") == 0
        assert broker.wait(60) == -signal.SIGTERM


def test_server_stop_recognizes_a_framework_build():
    python = "/Library/Frameworks/Python.framework/Versions/3.13/Resources/Python.app/Contents/MacOS/Python"
    assert server_stop.started_with([python, "/usr/local/bin/rk", "broker", "a.properties"]) == ("a.properties", {})
