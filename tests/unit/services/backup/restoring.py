"""An empty cluster that restores a backup, and the commits in that backup."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.rules.groups import records
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes
from raftkafka.services.backup.controller.restore import Restorer
from raftkafka.services.backup.controller.restore_start import begin_restore
from tests.unit.metadata.link_commands import ACLS
from tests.unit.services.backup.controlled import Backup, Controlled, topic

HOUR_MS = 3_600_000
NOW_MS = 1_000 * HOUR_MS


def commit(group, offset, *, topic="orders", partition=0, producer_id=-1):
    """A batch of `__consumer_offsets`. With a producer, it belongs to a transaction."""
    value = records.CommittedOffset(offset=offset, metadata="note", commit_timestamp_ms=1)
    key, encoded = records.encode(records.OffsetRecord(group_id=group, topic=topic, partition=partition, value=value))
    batch = encode_records([(key, encoded, 1, ())], producer_id=producer_id, producer_epoch=0, base_sequence=0)
    set_attributes(batch, 0, TRANSACTIONAL * (producer_id >= 0))
    return bytes(batch)


class Restoring(Controlled):
    """An empty cluster, and the sources of its restores. Its backup has `orders` and `bills`, with ten records each."""

    def __init__(self):
        super().__init__()
        self.time_ms = NOW_MS
        self.create(OFFSETS_TOPIC, (2,))
        self.lost = Backup(self.bucket)
        self.tasks = background.Tasks()

    def save(self, *commits, written_ms=NOW_MS, changed=None, **fields):
        """`changed` has fields of the trails, by topic."""
        trails = {OFFSETS_TOPIC: self.lost.upload(b"".join(commits or [commit("billing", 7)]), 1)}
        for name in ("orders", "bills"):
            trails[name] = self.lost.upload(encode_values([b"v"] * 10, timestamp_ms=written_ms), 10)
        trails = {name: each._replace(**(changed or {}).get(name, {})) for name, each in trails.items()}
        topics = [topic("orders", configs={"retention.ms": str(48 * HOUR_MS)}), "bills", OFFSETS_TOPIC]
        self.lost.add(NOW_MS, *topics, trails=trails, acls=dict.fromkeys(ACLS), **fields)

    def lose(self, at):
        """The object of the offsets, of `orders` or of `bills`."""
        del self.bucket.objects[list(self.bucket.objects)[at]]

    def opened(self, source):
        return nullcontext(self.reader)

    def sealed(self, source):
        return b"sealed"

    def of_restore(self, restore):
        return self.reader

    async def begin(self, restore_id="first", **fields):
        return await begin_restore(self.context, self, RestoreBackup(restore_id=restore_id, **fields), now_ms=NOW_MS)

    async def work(self, seconds=0.5):
        """A new controller continues the running restore for that long."""
        await self.tasks.stop()
        self.restorer = Restorer(self.context, self, self.image.backup.running, self)
        self.tasks.start(TaskKind.RESTORE, self.restorer.run)
        await asyncio.sleep(seconds)
        return self.image.backup.restore

    async def restore(self, **fields):
        await self.begin(**fields)
        return await self.work()

    def names(self, *, are_closed):
        topics = [each for each in self.image.topics.values() if each.name != OFFSETS_TOPIC]
        return [each.name for each in topics if each.is_mirrored == are_closed]

    def offsets(self):
        groups = [group for request in self.sent("RestoreGroups") for group in request.groups]
        names = {each.topic_id: each.name for each in self.image.topics.values()}
        return {(g.group_id, names[each.topic_id]): each.offset for g in groups for each in g.positions}
