"""Recognises, in one compiled call, a compressed batch that a log may store as it is.

Layer 1, pure. Invariant: `produced.check_produced` accepts an ordinary batch and changes nothing. It is the reference,
the fallback without a compiler, and the only source of error messages.
"""

from __future__ import annotations

from typing import Final

from raftkafka.compiled import load
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.record.codecs import Between, UnfoldsTooFarError, is_one_lz4_frame
from raftkafka.record.compression import Workspace, WorkspaceFullError, decompress_into, give_up
from raftkafka.record.header import HEADER_BYTES, LZ4
from raftkafka.record.produced import Rules

IS_COMPILED: Final = load("records._packed")
if IS_COMPILED:
    from raftkafka.compiled.records._packed import ordinary_size
else:

    def ordinary_size(*_: object) -> int:  # type: ignore[misc]
        return DECLINED


__all__ = ["DECLINED", "FULL", "IS_COMPILED", "ordinary_size", "unfold_into", "unfolded_size"]

FULL: Final = -1
"""The records do not fit into the room."""
DECLINED: Final = -2

_LARGEST_TIME_AT: Final = 35


def unfold_into(codec: int, packed: memoryview, room: memoryview, between: Between = give_up) -> int:
    """As `decompress_into`, but it returns FULL or DECLINED in place of an error. The shortcut calls it from C.

    It also declines lz4 that a producer must not send. The caller then takes the general way, which names the errors.
    """
    try:
        if codec == LZ4 and not is_one_lz4_frame(packed, between):
            return DECLINED
        return decompress_into(codec, packed, room, between)
    except UnfoldsTooFarError:
        return FULL
    except ApiError, CorruptionError, WorkspaceFullError:
        return DECLINED


def unfolded_size(batch: memoryview, codec: int, rules: Rules, now_ms: int, workspace: Workspace) -> int:
    """The size of the decompressed records if `batch` is one ordinary batch with base offset 0; else FULL or DECLINED.

    `batch` has a whole header, with this `codec`, which is not 0. The workspace has at most `UNFOLDED_BYTES_MAX`.
    """
    if not IS_COMPILED or rules.is_schedule or (rules.repacks_by is not None and rules.repacks_by != codec):
        return DECLINED
    if batch[_LARGEST_TIME_AT] & 0x80:
        return DECLINED  # some clients always leave it out, and their batches should not be decompressed twice
    room = workspace.room
    if (unfolded := unfold_into(codec, batch[HEADER_BYTES:], room, workspace.between)) < 0:
        return unfolded
    return ordinary_size(
        batch,
        room,
        unfolded,
        rules.message_max_bytes,
        now_ms,
        rules.timestamp_before_max_ms,
        rules.timestamp_after_max_ms,
        rules.compacts,
    )
