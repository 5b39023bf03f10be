"""Backups with logs of several objects, and leaders that fill their logs from them."""

from __future__ import annotations

from dataclasses import replace

from crc32c import crc32c

from raftkafka.model.api.backup_steps import FilledLog, FillLogsResponse
from raftkafka.model.backup import GAP_TOO_SHORT
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.build import encode_values
from raftkafka.record.header import stamp
from raftkafka.storage.backup import names
from raftkafka.storage.backup.trail import Trail
from tests.unit.services.backup.controlled import Backup, topic
from tests.unit.services.backup.restoring import NOW_MS, Restoring
from tests.unit.services.tiering.uploaded import PREFIX, uploaded
from tests.unit.storage.backup.trails import row

SAVED = TopicIdPartition(topic("orders").topic_id, 0)
_remote_log = []


def batch(offset, time_ms=NOW_MS, count=5):
    encoded = bytearray(encode_values([b"v"] * count, timestamp_ms=time_ms))
    stamp(encoded, 0, offset, 0)
    return bytes(encoded)


class Saved(Restoring):
    """Its leaders append pieces up to the first lost one. `reports` has other fields for their reports, by partition."""

    def __init__(self, prefix=PREFIX):
        super().__init__()
        self.lost = Backup(self.bucket, prefix)
        self.answers["FillLogs"] = self.append
        self.removed = {}
        self.log_ends = {}
        self.reports = {}
        self.open_transactions = 0
        self._tokens = 0

    def log(self, *contents, count=3):
        """A trail with an object for each ten offsets. By default, each has two batches."""
        contents = contents or [batch(start) + batch(start + 5) for start in range(0, 10 * count, 10)]
        rows = b""
        for at, content in enumerate(contents):
            self._tokens += 1
            self.bucket.objects[names.name_of(self.lost.prefix, (2, self._tokens))] = content
            rows += row(10 * at, generation=2, token=self._tokens, size=len(content), crc=crc32c(content))
        return Trail(0, 10 * len(contents), True, rows=rows)

    async def remote_log(self):
        """A trail of `orders` with three remote segments of two offsets. The n-th is from generation n."""
        if not _remote_log:
            async with uploaded() as tier:
                tier.topic_partition = SAVED
                for _ in range(3):
                    tier.append(NOW_MS, NOW_MS)
                    tier.roll()
                    await tier.upload()
                _remote_log.extend([tier.head, tier.store.objects])
        head, objects = _remote_log
        self.bucket.objects |= objects
        return Trail(0, 6, True, head=head)

    def name_of(self, trail, at):
        return names.name_of(self.lost.prefix, trail.extent(at).object_id)

    def remove(self, trail, *indexes):
        for name in [self.name_of(trail, at) for at in indexes]:
            self.removed[name] = self.bucket.objects.pop(name)

    def remove_remote(self, generation, suffix):
        (name,) = [each for each in self.bucket.objects if f"/{generation:010d}-" in each and each.endswith(suffix)]
        self.removed[name] = self.bucket.objects.pop(name)

    def put_back(self):
        self.bucket.objects |= self.removed
        self.removed = {}

    def append(self, _, request):
        rows = [replace(self._append(job), **self.reports.get(job.partition, {})) for job in request.jobs]
        return FillLogsResponse(logs=tuple(rows))

    def _append(self, job):
        key = TopicIdPartition(job.topic_id, job.partition)
        state = self.image.partition(key)
        if state is None:
            return FilledLog(problem="it is unknown")
        log = FilledLog(end=self.log_ends.get(key, job.start), leader_epoch=state.leader_epoch, is_done=job.is_last)
        for piece in job.pieces:
            if piece.name in self.removed:
                log = replace(log, is_done=False, problem="an object is missing", is_damaged=True)
                break
            if not piece.size and piece.end < job.end and log.end + self.open_transactions > piece.end:
                log = replace(log, problem=GAP_TOO_SHORT)
                break
            log = replace(log, end=max(log.end, piece.end))
        if log.is_done and not job.pieces:
            log = replace(log, end=max(log.end, job.end))
        self.log_ends[key] = log.end
        return log
