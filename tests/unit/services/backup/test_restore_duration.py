"""A plan estimates the time from a sample, and warns if the source may delete the restore point first. Time is virtual."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.services.backup.controller import restore_duration
from raftkafka.storage.backup.trail import Trail
from tests.unit.services.backup.controlled import OWN, Backup
from tests.unit.services.backup.restoring import NOW_MS, Restoring
from tests.unit.storage.backup.trails import row

MIB = 1 << 20
WARNING = "the restore may not end in time: if the source cluster still runs"


async def notes_of(monkeypatch, *, size_mib, download_s=1.0, prefix="lost", rate_limit=None, is_plan=True):
    """The sample is the first MiB of the backup, and arrives after `download_s`."""
    monkeypatch.setattr(restore_duration, "FIRST_AHEAD_BYTES", MIB)
    here = Restoring()
    if rate_limit is not None:
        here.context.live.log = replace(here.context.live.log, remote_fetch_bytes_per_s=rate_limit)
    backup = Backup(here.bucket, prefix)
    rows = backup.upload(bytes(MIB), 1).rows
    rows += b"".join([row(at, end=at + 1, size=(size_mib - 1) * MIB // 32) for at in range(1, 33)])
    backup.add(NOW_MS, "orders", trails={"orders": Trail(0, 33, True, rows=rows)})
    get = here.reader.get

    async def slow_get(name, span):
        if len(span) == MIB:
            await asyncio.sleep(download_s)
        return await get(name, span)

    monkeypatch.setattr(here.reader, "get", slow_get)
    response = await here.begin(is_plan=is_plan, configs=(("retention.ms", "-1"),))
    return [each for each in response.plan.notes if "retention.ms" not in each]


async def test_the_estimate_follows_the_size_the_sample_and_the_rate_limit(monkeypatch):
    async def estimate(**options):
        (note,) = await notes_of(monkeypatch, **options)
        return note.removeprefix("the restore takes roughly ").partition(",")[0]

    assert await estimate(size_mib=301) == "10 minutes"
    assert await estimate(size_mib=601) == await estimate(size_mib=301, download_s=2) == "20 minutes"
    assert await estimate(size_mib=301, rate_limit=MIB // 8) == "40 minutes"


@pytest.mark.parametrize(
    ("size_mib", "prefix", "warns"), [(43_000, "lost", False), (44_000, "lost", True), (44_000, OWN, False)]
)
async def test_only_a_restore_from_another_cluster_must_fit_into_the_delay(monkeypatch, size_mib, prefix, warns):
    notes = await notes_of(monkeypatch, size_mib=size_mib, prefix=prefix)
    assert notes[-1].startswith(WARNING) == warns


async def test_a_store_that_is_too_slow_for_a_sample_gets_the_warning_without_an_estimate(monkeypatch):
    (note,) = await notes_of(monkeypatch, size_mib=301, download_s=3_600)
    assert ("the time is unknown" in note, "object.store.delete.delay.ms" in note) == (True, True)


async def test_only_the_plan_of_a_large_restore_takes_a_sample(monkeypatch):
    assert await notes_of(monkeypatch, size_mib=100) == await notes_of(monkeypatch, size_mib=301, is_plan=False) == []
