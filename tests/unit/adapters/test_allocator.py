"""A node reuses the buffers that cramjam allocates for each lz4 frame."""

import platform
import subprocess
import sys

import pytest

FRAMES = 1_000
COUNT_PAGE_FAULTS = f"""
from resource import RUSAGE_SELF, getrusage
from raftkafka.adapters.system.allocator import keep_large_buffers
from raftkafka.record.compression import compress, decompress_into

keep_large_buffers()
packed = bytes.fromhex("04224d18607073") + compress(3, bytes(100))[7:]  # it declares blocks of 4 MiB
room, before = memoryview(bytearray(100)), getrusage(RUSAGE_SELF).ru_minflt
for _ in range({FRAMES}):
    decompress_into(3, packed, room)
print(getrusage(RUSAGE_SELF).ru_minflt - before)
"""


@pytest.mark.long
@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="other allocators have other rules")
def test_a_small_frame_that_declares_large_blocks_takes_no_fresh_pages():
    # A new process has freed no large buffer yet. The empty environment keeps a sanitizer's allocator out.
    assert int(subprocess.check_output([sys.executable, "-c", COUNT_PAGE_FAULTS], env={})) < FRAMES // 2
