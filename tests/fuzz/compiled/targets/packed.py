"""The decompression and the check of a compressed batch. What they accept, the general check accepts.

An input has a byte of flags, two bytes for the size of the buffer for decompressed records, and the batch.
"""

from __future__ import annotations

from itertools import product

import lz4.frame

from raftkafka.compiled.records import _packed
from raftkafka.record.compression import compress, decompress
from raftkafka.record.packed import unfold_into
from raftkafka.record.produced import check_produced
from raftkafka.storage.config import LogConfig
from tests.fuzz.compiled.inputs import FITS_LENGTH, NOW_MS, exact, repaired
from tests.support.protocol.odd_batches import GZIP, LZ4, PACK, SNAPPY, ZSTD, batch, record

MODULES = ("raftkafka.compiled.records._packed",)
_CONFIGS = [LogConfig(cleanup_policy=each, timestamp_after_max_ms=3_600_000) for each in ("delete", "compact")]


def seeds():
    values = (b"", b"abc" * 9, bytes(400) + bytes(range(256)) * 2 + b"the end of the value")
    for count in (1, 2, 3):
        section = b"".join(record(number, value=values[number]) for number in range(count))
        forms = [(codec, PACK[codec](section)) for codec in (GZIP, SNAPPY, LZ4, ZSTD)]
        forms.append((LZ4, section))  # packed.c takes it as decompressed
        forms.append((SNAPPY, bytes(compress(SNAPPY, section))))
        for content, blocks, size in product((False, True), repeat=3):
            options = {"content_checksum": content, "block_checksum": blocks, "store_size": size}
            forms.append((LZ4, lz4.frame.compress(section, block_linked=False, **options)))
        for codec, packed in forms:
            yield bytes([FITS_LENGTH, 4, 0]) + batch(b"", count, first_ms=NOW_MS, codec=codec, packed=packed)


def check(content):
    if len(content) < 3:
        return
    sent, room_size = repaired(content[3:], content[0]), int.from_bytes(content[1:3]) % 4_096
    config = _CONFIGS[content[0] >> 2 & 1]
    codec, section = sent[22] & 7 if len(sent) > 22 else 0, sent[61:]
    limits = config.message_max_bytes, NOW_MS, config.timestamp_before_max_ms, 3_600_000, config.compacts
    with exact(sent) as view, exact(section) as packed, exact(bytes(room_size)) as room:
        size = unfold_into(codec, packed, room, None)
        if size >= 0:
            assert room[:size] == decompress(codec, section)
        accepted = _packed.ordinary_size(view, room, size, *limits)
    if accepted >= 0:
        # Two batches never take a compiled shortcut.
        assert check_produced(memoryview(bytearray(sent * 2)), config, NOW_MS)[0] == sent * 2
        assert accepted == (size if codec else 0)
