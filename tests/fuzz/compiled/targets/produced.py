"""The checks of what a producer sends. An input has flags, the choice of a topic's settings, and the batches."""

from raftkafka.record.produced import BatchCheck
from raftkafka.storage.config import LogConfig
from tests.fuzz.compiled.inputs import FITS_LENGTH, NOW_MS, attempt, exact, repaired, split
from tests.support.protocol.odd_batches import LZ4, SNAPPY, kinds

MODULES = ("record.produced", "record.scanning", "record.batch_cursor")
_CONFIGS = (
    LogConfig(),
    LogConfig(cleanup_policy="compact", timestamp_before_max_ms=3_600_000, timestamp_after_max_ms=3_600_000),
    LogConfig(timestamp_type="LogAppendTime"),
    LogConfig(repacks_by=SNAPPY, message_max_bytes=200),
)


def seeds():
    for codec in (0, SNAPPY, LZ4):
        for number, (sent, _, _) in enumerate(kinds(codec, NOW_MS).values()):
            if len(sent) < 1_000:
                yield bytes([FITS_LENGTH * (number % 2), number]) + sent


def run(content):
    flags, choice, sent = split("BB", content)
    yield attempt(BatchCheck(_CONFIGS[choice % len(_CONFIGS)]).checked, exact(repaired(sent, flags)), NOW_MS)
