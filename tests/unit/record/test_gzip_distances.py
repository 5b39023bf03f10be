"""Gzip that zlib cannot read is refused, because no consumer could read it."""

import random
import struct
import zlib

import pytest

from raftkafka.model.errors import CorruptionError
from raftkafka.record.compression import Workspace, lazy_buffer
from raftkafka.record.header import GZIP
from raftkafka.record.packed import DECLINED, unfold_into


@pytest.mark.parametrize("size", [10, 100_000])
def test_a_back_reference_before_the_start_is_refused(size):
    plain = bytes(100) + random.Random(1).randbytes(size)
    press = zlib.compressobj(9, zlib.DEFLATED, -zlib.MAX_WBITS, zdict=bytes(300))
    trailer = struct.pack("<II", zlib.crc32(plain), len(plain))
    packed = b"\x1f\x8b\x08\0\0\0\0\0\0\3" + press.compress(plain) + press.flush() + trailer
    assert unfold_into(GZIP, memoryview(packed), lazy_buffer(1 << 20)) == DECLINED
    with pytest.raises(CorruptionError, match="too far back"):
        Workspace().decompress(GZIP, packed, max_bytes=1 << 20)
