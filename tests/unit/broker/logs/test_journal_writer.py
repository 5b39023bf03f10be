"""Acknowledgements through the journal, on real files in two log directories."""

from __future__ import annotations

import asyncio
import os
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftkafka.broker.logs.journal_writer import journaled_logs_max
from raftkafka.broker.partitions.fitness import is_damaged
from raftkafka.model.errors import ErrorCode
from raftkafka.settings.values import LogSettings
from raftkafka.storage.directory.state_format import STATE_FILES
from raftkafka.storage.journal.layout import JOURNAL_FILE
from raftkafka.storage.journal.ring import SYNCS_AT_ONCE
from tests.unit.broker.logs.lifecycle import crash, start, stop
from tests.unit.broker.logs.produced import codes, segment_of


@pytest.fixture
async def world(make_world, tmp_path, settings, has_state_file):
    world = make_world()
    world.logs.release()
    world.settings = replace(settings, log_dirs=(tmp_path / "a", tmp_path / "b"), log=LogSettings())
    world.logs = world.open_log_dirs()
    world.reconciler = world.make_reconciler()
    world.start_brokers(1)
    world.run()
    return world


@pytest.fixture
async def partitions(world):
    """Two partitions in each directory. Each has one record that is synced in its segment."""
    found = [await world.leading(f"t{number}", 1) for number in range(4)]
    await world.send(*found)
    await world.until(lambda: all(each.journal.file for each in world.logs._dirs))
    world.disk.synced.clear()
    return found


async def test_one_sync_of_each_directory_answers_a_request_for_all_partitions(world, partitions, tmp_path):
    world.disk.gate.clear()
    answer = world.send(*partitions)
    await asyncio.sleep(0.1)
    assert not answer.done()
    world.disk.gate.set()
    assert codes(await answer) == [ErrorCode.NONE] * 4
    assert sorted(each for each in world.disk.synced if not each[0].endswith(STATE_FILES)) == [
        (str(tmp_path / each / JOURNAL_FILE),) for each in "ab"
    ]


async def test_no_row_is_acknowledged_after_the_lease_has_ended(world, partitions):
    answer = world.send(*partitions)
    world.lease = False
    assert codes(await answer) == [ErrorCode.NOT_LEADER_OR_FOLLOWER] * 4


async def test_a_removed_segment_is_left_to_its_own_sync(world, partitions):
    segment_of(partitions[0]).unlink()
    await world.send(partitions[0])
    assert str(segment_of(partitions[0])) in world.disk.synced[0]


@pytest.mark.parametrize("is_short", [False, True])
async def test_a_replay_restores_a_segment_or_reports_that_it_cannot(world, partitions, is_short):
    segment = segment_of(partitions[0])
    synced_bytes = segment.stat().st_size
    await world.send(partitions[0])
    crash(world)
    os.truncate(segment, 0 if is_short else synced_bytes)
    await start(world)
    await world.until(lambda: world.replicas.get(partitions[0].topic_partition))
    again = world.replicas.get(partitions[0].topic_partition)
    assert (is_damaged(again), again.log.log_end_offset) == (is_short, 0 if is_short else 2)


@pytest.mark.parametrize("harm", [Path.unlink, lambda path: os.truncate(path, 8_192)], ids=["removed", "shortened"])
async def test_a_lost_journal_is_reported(world, partitions, tmp_path, harm):
    await world.send(*partitions)
    await world.logs.checkpoint_recovery_points()
    crash(world)
    harm(tmp_path / "a" / JOURNAL_FILE)
    await start(world)
    assert not world.logs.found.were_synced


@pytest.mark.parametrize("files_max", [96, 384, 7_500])
@pytest.mark.parametrize("directories", [1, 16, 48])
def test_journals_leave_half_of_the_descriptors_free(files_max, directories):
    logs = journaled_logs_max(SimpleNamespace(files_max=files_max), directories)
    assert logs < 1 or directories * (logs + SYNCS_AT_ONCE) < files_max / 2


async def test_a_stop_that_interrupts_a_deletion_is_not_clean(world, partitions):
    world.disk.gate.clear()
    world.send(partitions[0], acks=1)
    deletion = asyncio.ensure_future(world.logs.delete(partitions[0]))
    await asyncio.sleep(0.1)
    deletion.cancel()
    world.disk.gate.set()
    await stop(world)
    await start(world, run=False)
    assert world.logs.found.previous_broker_epoch == -1


async def test_a_log_that_was_moved_away_from_its_entries_is_complete(world, partitions, tmp_path):
    await world.send(partitions[0])
    crash(world)
    log = Path(partitions[0].log.directory)
    log.rename(tmp_path / ("b" if log.parent.name == "a" else "a") / log.name)
    await start(world)
    assert world.logs.found.were_synced
