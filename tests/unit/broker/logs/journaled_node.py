"""The log directory of a node on a disk in memory. A test can hold up each sync, fail it, or cut the power."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.model.errors import DiskFullError
from raftkafka.model.features import LOG_STATE
from raftkafka.model.ids import NO_EPOCH, TopicIdPartition
from raftkafka.ports.probe import NullProbe
from raftkafka.record.build import encode_values
from raftkafka.settings.values import Settings
from raftkafka.storage.journal.layout import JOURNAL_FILE, decode_head, live_commits
from raftkafka.storage.segment.segment import file_name
from tests.support.old_log_dirs import LogDirsAtLevel
from tests.support.simulated.memory_disk import MemoryDisk

JOURNAL = f"/data/{JOURNAL_FILE}"
LED_HERE = PartitionState(index=0, replicas=(1,), isr=(1,), leader=1)
FULL = DiskFullError("no space left")
in_both_forms = pytest.mark.parametrize("level", [LOG_STATE - 1, LOG_STATE], ids=["text files", "state file"])


def key_of(topic):
    return TopicIdPartition(topic.encode().ljust(16, b"-"), 0)


def segment_of(topic):
    return f"/data/{topic}-0/{file_name(0)}"


async def settle(delay_s=0.001):
    """Run everything that is ready. The time is virtual."""
    await asyncio.sleep(delay_s)


async def started(work):
    """A task that has come as far as it can."""
    task = asyncio.ensure_future(work)
    await settle()
    return task


class StoppableDisk(MemoryDisk):
    """A sync whose first path ends with one of `holding` waits for its future in `held`."""

    def __init__(self):
        super().__init__(None, "/data")
        self.sync_s = (0, 0)
        self.holding, self.held, self.synced = (), [], []

    async def sync(self, files):
        self.synced.append(list(files))
        await super().sync(files)

    async def _device(self, action, path, work):
        await work
        if path.endswith(self.holding):
            self.held.append(asyncio.get_running_loop().create_future())
            await self.held[-1]

    async def end_sync(self, at=0, error=None):
        held = self.held.pop(at)
        if error is None:
            held.set_result(None)
        else:
            held.set_exception(error)
        await settle()

    async def end_syncs(self):
        """End the syncs that wait, and hold up no further one."""
        self.holding = ()
        while self.held:
            await self.end_sync()

    def fail(self, failing_step=None, suffix="", error=None):
        """From now on, only this step fails, on the paths with this suffix. Without arguments, none does."""

        def on_step(step, path):
            if step == failing_step and path.endswith(suffix):
                raise error

        self.on_step = on_step

    def synced_paths(self):
        """The first path of each sync since the last call, except for those of the state."""
        paths, self.synced = [files[0].path for files in self.synced], []
        return [path for path in paths if path.endswith((".log", JOURNAL))]


class Node:
    """It leads partition 0 of each topic alone, so a high watermark shows what is acknowledged."""

    def __init__(self, level=LOG_STATE, *, journal_bytes=128 << 10, **log):
        self.disk, self.level = StoppableDisk(), level
        settings = Settings(log_dirs=(Path("/data"),))
        self._settings = replace(settings, log=replace(settings.log, journal_bytes=journal_bytes, **log))
        self._ids = count(1)
        self.failures = []

    def start(self):
        self.logs = LogDirsAtLevel(
            live=LiveSettings(self._settings, MetadataStore()),
            disk=self.disk,
            clock=SimpleNamespace(now_ms=lambda: 1_000),
            probe=NullProbe(),
            now=asyncio.get_running_loop().time,
            new_id=lambda: b"a random id %04d" % next(self._ids),
            isr_may_change=lambda partition: None,
            went_offline=lambda: None,
            on_all_failed=self.failures.append,
            level=lambda: self.level,
        )
        [self.directory] = self.logs._dirs
        self.journal, self.writer = self.directory.journal, self.directory.writer
        self.checkpointer = self.directory.checkpointer

    async def open(self, topic, state=LED_HERE):
        key = key_of(topic)
        partition = await self.logs.open(key, Topic(name=topic, topic_id=key.topic_id, configs={}, partitions=(state,)))
        if state.leader != 1:
            partition.follow(state)
        elif partition.offline is None:
            partition.lead(state, min_insync_replicas=1)
        return partition

    async def begin(self, *topics):
        """Start with an empty journal, and with one synced record in each topic."""
        self.start()
        partitions = [await self.open(topic) for topic in topics]
        await self.produce(*partitions)
        assert self.live_commits() == []
        self.disk.synced.clear()
        return partitions

    def append(self, *partitions, value=b"value"):
        for partition in partitions:
            partition.append(memoryview(encode_values([value], timestamp_ms=1_000)), NO_EPOCH, False, 1_000)

    async def produce(self, *partitions, **record):
        self.append(*partitions, **record)
        await settle()

    def live_commits(self):
        """The sequences that the file offers to a replay."""
        content = self.disk.read_file(JOURNAL)
        return sorted(live_commits(content, decode_head(content, JOURNAL))[0])

    def journal_files(self):
        return [name for name in self.disk.list_dir("/data") if name.startswith(JOURNAL_FILE)]

    def lose_power(self):
        self.logs.drop()
        self.disk.holding, self.disk.held = (), []
        self.disk.fail()
        self.disk.crash()

    async def ends_after_power_loss(self, *topics):
        """The end of each log, all of which must be sound and beyond doubt."""
        self.lose_power()
        self.start()
        partitions = [await self.open(topic) for topic in topics]
        assert ([each.offline for each in partitions], self.logs.found.were_synced) == ([None] * len(topics), True)
        return [each.log.log_end_offset for each in partitions]


def acknowledged(*partitions):
    return [each.high_watermark for each in partitions]
