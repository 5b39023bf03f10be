"""The append of what a leader has sent. An input has flags, the size of the first of two appends, and the batches."""

import asyncio
import struct

from raftkafka.record.header import stamp
from raftkafka.record.markers import Marker, encode_marker
from tests.fuzz.compiled.inputs import attempt, exact, repaired, split
from tests.support.partitions.logs import Logs
from tests.support.partitions.produce_frames import in_transaction, plain
from tests.support.partitions.random_batches import NOW_MS, state

MODULES = (
    "storage.append.appender",
    "storage.segment.segment_end",
    "storage.replica.sequences",
    "storage.replica.producer_entry",
)
_HEAD = ">BH"
_SMALL_SEGMENTS = 4
"""A bit of the flags."""


def seeds():
    marker = encode_marker(Marker(False, 0), producer_id=7, producer_epoch=0, timestamp_ms=NOW_MS)
    batches = [plain(0)[0][1], in_transaction(0, 0)[1], in_transaction(0, 1)[1], marker, in_transaction(0, 5, 8)[1]]
    for flags, gap in ((0, 1), (_SMALL_SEGMENTS, 1), (0, 1 << 28)):
        for number, batch in enumerate(batches):
            stamp(batch, 0, number * gap, number // 2)
        yield struct.pack(_HEAD, flags, len(batches[0])) + b"".join(batches)


def run(content):
    flags, first_bytes, batches = split(_HEAD, content)
    logs, batches = Logs(), repaired(batches, flags)
    segment_bytes = 200 if flags & _SMALL_SEGMENTS else 1 << 20
    log = asyncio.run(logs.open(logs.disk(), segment_bytes=segment_bytes, index_interval_bytes=100))
    for part in (batches[:first_bytes], batches[first_bytes:]):
        yield attempt(lambda sent: log.append_as_follower(sent, now_ms=NOW_MS), exact(part))
        yield state(log)
