"""The watchdog's looks. They are made from inside a patched system call, so they see the stack of a blocked loop."""

from __future__ import annotations

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.node.disk_watchdog import DiskWatchdog


class Watched:
    def __init__(self) -> None:
        self.said, self.exits, self.hang, self.is_stopping = [], [], None, False
        self._watchdog = DiskWatchdog(
            timeout_s=20,
            hang=lambda: self.hang,
            is_stopping=lambda: self.is_stopping,
            on_blocked=self.said.append,
            exit_process=self.exits.append,
        )

    def block(self, looks: int) -> int:
        with ThreadPoolExecutor(1) as thread:
            for _ in range(looks):
                thread.submit(self._watchdog.look).result()
        return 0


@pytest.fixture
def disk():
    disk = OsDisk()
    yield disk
    disk.close()


@pytest.mark.parametrize("call", ["write", "rename", "fdatasync"])
async def test_a_blocked_call_is_reported_once_with_its_path(disk, tmp_path, monkeypatch, caplog, call) -> None:
    watched, file = Watched(), disk.open(f"{tmp_path}/log", create=True)
    with monkeypatch.context() as patch:
        if call == "fdatasync":
            patch.setattr("raftkafka.adapters.disk.os_disk.sync_content", lambda _: watched.block(6))
        else:
            patch.setattr(os, call, lambda *_: watched.block(6))
        file.append([b""])
        disk.sync_now([file])
        disk.rename(file.path, f"{tmp_path}/other")
    file.close()
    assert len(watched.said) == 4
    assert caplog.text.count(f"of {file.path} blocks the event loop") == 1
    with caplog.at_level("INFO"):
        await asyncio.sleep(0)
    assert "the disk answers again" in caplog.text


async def test_a_loop_that_is_stuck_otherwise_is_left_to_systemd(disk, monkeypatch) -> None:
    watched = Watched()
    watched.block(10)
    monkeypatch.setattr(os, "rename", lambda *_: watched.block(1))
    for _ in range(10):
        disk.rename("/a", "/b")
    assert watched.said == []


@pytest.mark.parametrize(
    ("hang", "is_stopping", "exits"), [("hangs", True, [1]), ("hangs", False, []), (None, True, [])]
)
async def test_only_a_stop_with_a_hung_disk_is_cut_short(hang, is_stopping, exits) -> None:
    watched = Watched()
    watched.hang, watched.is_stopping = hang, is_stopping
    watched.block(9)
    assert watched.exits == []
    watched.block(1)
    assert watched.exits == exits


@pytest.mark.parametrize(("looks", "exits"), [(19, []), (30, [1])])
async def test_a_stop_waits_for_a_slow_call_on_the_loop_but_not_for_a_hung_one(disk, monkeypatch, looks, exits) -> None:
    watched = Watched()
    watched.is_stopping = True
    monkeypatch.setattr(os, "rename", lambda *_: watched.block(looks))
    disk.rename("/a", "/b")
    assert watched.exits == exits
