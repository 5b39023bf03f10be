"""The real disk lists the calls of its threads, and a directory that hangs holds up no other."""

from __future__ import annotations

import asyncio
import os
import threading

import pytest

from raftkafka.adapters.disk import os_disk, run_reading, sync_threads
from raftkafka.model.compiled import system
from tests.support.device_sync import uncompiled_device_sync
from tests.support.waiting import eventually

CALLS = {
    "sync": (system, "sync_data", lambda disk, file: disk.sync([file])),
    "sync_names": (os_disk, "sync_fully", lambda disk, file: disk.sync_names(os.path.dirname(file.path))),
    "replace": (os_disk, "sync_fully", lambda disk, file: disk.replace(file.path, b"new")),
    "rename": (os, "rename", lambda disk, file: disk.replace(file.path, b"new")),
    "read_cold": (os, "pread", lambda disk, file: disk.read_cold(file, 0, 1)),
    "read_runs": (run_reading, "_read", lambda disk, file: disk.read_runs([(file, 0, 100, bytes(32))])),
}


@pytest.mark.parametrize("name", CALLS)
async def test_calls_that_hang_are_listed_and_hold_up_only_their_directory(tmp_path, monkeypatch, name) -> None:
    module, function, call = CALLS[name]
    disk, hung, sound = os_disk.OsDisk(threads=1), str(tmp_path), f"{tmp_path}/inner"
    disk.make_dir(sound)
    disk.isolate([hung, sound])
    files = [disk.open(f"{each}/{at}", create=True) for at, each in enumerate([sound, hung, hung, hung])]
    real, answers, entered = getattr(module, function), threading.Event(), []
    threads = 2 if name == "sync" else 1

    def hanging(*arguments, **options):
        entered.append(arguments)
        answers.wait()
        return real(*arguments, **options)

    async def are_all_threads_held() -> bool:
        return len(entered) == threads

    monkeypatch.setattr(sync_threads, "SyncTable", uncompiled_device_sync().SyncTable)
    monkeypatch.setattr(module, function, hanging)
    held = asyncio.gather(*[call(disk, file) for file in files[1:]])
    try:
        await eventually(are_all_threads_held, "the calls hang")
        waits = disk.waits()
        assert [each.path.startswith(hung) for each in waits] == [True] * threads, "queued calls are not listed"
        monkeypatch.setattr(module, function, real)
        await call(disk, files[0])
        assert disk.waits() == waits
    finally:
        answers.set()
        await held
    assert disk.waits() == []
    for file in files:
        file.close()
    disk.close()
