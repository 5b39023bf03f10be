"""The walks over an lz4 frame. An input is the frame."""

import cramjam

from raftkafka.record import lz4_frames
from raftkafka.record.codecs import lz4_compress
from tests.fuzz.compiled.inputs import exact

MODULES = ("record.lz4_frames",)


def seeds():
    plains = (b"", b"too short to shrink", b"order 1;" * 40, bytes(70_000))
    return [*map(lz4_compress, plains), bytes(cramjam.lz4.compress(plains[2]))]


def run(content):
    room = memoryview(bytearray(400))
    yield lz4_frames.is_one_frame(exact(content))
    yield bytes(room[: lz4_frames.only_block_into(exact(content), room, cramjam)])
