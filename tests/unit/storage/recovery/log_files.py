"""One log whose files a test writes batch by batch, and the start that recovers it."""

from __future__ import annotations

from raftkafka.record.build import encode_records
from raftkafka.record.header import stamp
from raftkafka.storage.config import LogConfig
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.epoch_file import EPOCHS_FILE
from raftkafka.storage.log import Log
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.segment.segment import base_offsets, file_name
from tests.support.partitions.logs import Logs


def batch(offset, *, epoch=0, records=1, value=b"value", timestamp=1_000, **producer):
    encoded = encode_records([(b"key", value, timestamp, ())] * records, **producer)
    stamp(encoded, 0, offset, epoch)
    return bytes(encoded)


BATCH_BYTES = len(batch(0))


def batches(start, end, **options):
    """One batch for each offset."""
    return b"".join(batch(offset, **options) for offset in range(start, end))


def flipped(content):
    """The last batch keeps its header and fails its checksum."""
    return content[:-2] + b"?" + content[-1:]


def damaged_at(log):
    """The offset from which the log refuses reads, or None if it is sound."""
    return None if log.corruption is None else log.appender.corrupt_from


def outcome(log):
    return log.log_end_offset, damaged_at(log)


class LogFiles:
    """`segments` has the durable content of each segment by its base offset."""

    def __init__(self, segments, *, epochs=None, **config):
        self.disk = Logs().disk()
        self.config = LogConfig(**config)
        self.disk.make_dir(Logs.PATH)
        self.disk.sync_all()
        for base_offset, content in segments.items():
            self.put(file_name(base_offset), content)
        if epochs is not None:
            self.put(EPOCHS_FILE, EpochHistory(epochs).encode())

    def path(self, name):
        return f"{Logs.PATH}/{name}"

    def put(self, name, content=b""):
        self.disk.write_atomic(self.path(name), content)

    def put_unsynced(self, name, content=b""):
        """Append as a process does that is killed before its sync."""
        file = self.disk.open(self.path(name), create=True)
        file.append([content])
        file.close()

    def remove(self, name):
        self.disk.remove(self.path(name))
        self.disk.sync_dir(Logs.PATH)

    def read(self, name):
        return self.disk.read_file(self.path(name))

    def names(self):
        return self.disk.list_dir(Logs.PATH)

    def offsets(self, suffix=".log"):
        return base_offsets(self.names(), suffix)

    def ending_in(self, suffix):
        return {name: self.read(name) for name in self.names() if name.endswith(suffix)}

    def cold_reads(self):
        """The sizes of the reads that leave the event loop from now on."""
        sizes, read_cold = [], self.disk.read_cold
        self.disk.read_cold = lambda file, position, count: sizes.append(count) or read_cold(file, position, count)
        return sizes

    async def open(self, saved=None, *, clean=False, acknowledges_unsynced=False, now_ms=1_000, **fields):
        """`fields` change the saved state. Without a `durable_end`, the log has no state file."""
        return await Log.open(
            self.disk,
            Logs.PATH,
            topic_partition=Logs.KEY,
            topic="orders",
            config=self.config,
            clean=clean,
            saved=(saved or LogState())._replace(**fields),
            now_ms=now_ms,
            acknowledges_unsynced=acknowledges_unsynced,
        )

    async def flush(self, log):
        await Logs().flush(log, self.disk)

    async def stop_cleanly(self, *, has_state=True):
        """Let a node recover and close the log, which writes all side files. Return the state that the node saves."""
        log = await self.open()
        await self.flush(log)
        log.close()
        self.disk.sync_all()
        return log.describe(LogState(durable_end=0 if has_state else None), with_segments=True)


def three_segments(**config):
    """Segments at 0, 3 and 6, up to offset 9."""
    return LogFiles({base: batches(base, base + 3) for base in (0, 3, 6)}, **config)
