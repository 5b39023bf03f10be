"""The log directories of node 1 on a disk in memory, across restarts."""

import asyncio
from dataclasses import replace
from itertools import count
from pathlib import Path
from types import SimpleNamespace

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.features import LOG_STATE
from raftkafka.model.ids import TopicIdPartition
from raftkafka.ports.probe import NullProbe
from raftkafka.settings.values import Settings
from tests.support.old_log_dirs import LogDirsAtLevel
from tests.support.partitions.logs import Logs

LOGS = Logs()


def key(name, mark=b"."):
    """Another `mark` gives the id of another topic with this name."""
    return TopicIdPartition(name.encode().ljust(16, mark), 0)


def topic(name, *, mark=b".", replicas=(1,), **fields):
    state = PartitionState(**{"index": 0, "replicas": replicas, "isr": replicas, "leader": replicas[0], **fields})
    return Topic(name=name, topic_id=key(name, mark).topic_id, configs={}, partitions=(state,))


def image(*topics):
    by_id, ids = {each.topic_id: each for each in topics}, {each.name: each.topic_id for each in topics}
    return replace(Image.empty(), topics=by_id, topic_ids=ids)


class Restarted:
    def __init__(self, *paths, level=LOG_STATE):
        self.disk, self.level, self.logs = LOGS.disk(), level, None
        self._ids = count(1)
        self.start(*paths)

    def start(self, *paths):
        """End the process without a clean stop, unless it has stopped, and start another with these directories."""
        if self.logs is not None:
            self.logs.drop()
        self.logs, settings = None, Settings(log_dirs=tuple(map(Path, paths or ["/a"])))
        self.logs = LogDirsAtLevel(
            live=LiveSettings(settings, MetadataStore()),
            disk=self.disk,
            clock=SimpleNamespace(now_ms=lambda: 1_000),
            probe=NullProbe(),
            now=asyncio.get_running_loop().time,
            new_id=lambda: next(self._ids).to_bytes(16),
            isr_may_change=lambda _: None,
            went_offline=lambda: None,
            on_all_failed=lambda _: None,
            level=lambda: self.level,
        )
        return self.logs.found

    def register(self, epoch, *topics):
        self.logs.image_is_current(replace(image(*topics), brokers={1: SimpleNamespace(epoch=epoch)}))

    async def stop(self, epoch=7):
        logs, self.logs = self.logs, None
        await logs.close(broker_epoch=epoch)

    async def open(self, name, *, mark=b".", records=0):
        """The replica, after so many more records have been committed."""
        of = topic(name, mark=mark)
        partition = await self.logs.open(key(name, mark), of)
        partition.lead(of.partitions[0], min_insync_replicas=1)
        for _ in range(records):
            await self.commit(partition)
        return partition

    async def commit(self, partition):
        committed = asyncio.get_running_loop().create_future()
        appended = partition.append(LOGS.batch(b"value"), -1, False, 1_000)
        partition.waiting_commits.add(appended.last_offset, asyncio.Future.set_result, committed)
        await committed

    def folders(self, path="/a"):
        """The folders of logs, also of those that are set aside or half deleted."""
        return [name for name in self.disk.list_dir(path) if "-0" in name]

    def fail(self, error, step, part=""):
        """From now on, this step fails for the paths that have `part` in them."""

        def on_step(current, path):
            if current == step and part in path:
                raise error

        self.disk.on_step = on_step

    def mend(self):
        self.disk.on_step = lambda step, path: None


async def stopped(*names, level=LOG_STATE):
    """A node that has stopped cleanly, with one record in the log of each topic."""
    node = Restarted(level=level)
    for name in names:
        await node.open(name, records=1)
    await node.stop()
    return node


async def journaled(level=LOG_STATE):
    """The log of x has three records, and only the journal has made the last two durable."""
    node = Restarted(level=level)
    partition = await node.open("x", records=1)
    await node.logs.checkpoint_recovery_points()
    for _ in range(2):
        await node.commit(partition)
    return node, partition.log
