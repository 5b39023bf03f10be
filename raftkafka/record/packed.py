"""Decompresses the records of a stored batch into a buffer of the caller. Pure."""

from typing import Final

from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.record.codecs import Between, UnfoldsTooFarError
from raftkafka.record.compression import WorkspaceFullError, decompress_into, give_up
from raftkafka.record.header import LZ4
from raftkafka.record.lz4_frames import is_one_frame

FULL: Final = -1
"""The records do not fit into the room."""
DECLINED: Final = -2


def unfold_into(codec: int, packed: memoryview, room: memoryview, between: Between = give_up) -> int:
    """As `decompress_into`, but it returns FULL or DECLINED in place of an error, and for lz4 that is not one frame."""
    try:
        if codec == LZ4 and not is_one_frame(packed, between):
            return DECLINED
        return decompress_into(codec, packed, room, between)
    except UnfoldsTooFarError:
        return FULL
    except ApiError, CorruptionError, WorkspaceFullError:
        return DECLINED
