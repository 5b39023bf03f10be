"""Makes new inputs from those that have reached new branches of the sources."""

from __future__ import annotations

import sys
from collections.abc import Collection, Sequence
from random import Random
from types import CodeType
from typing import Final

from tests.support.protocol.odd_batches import varint

_BYTES_MAX: Final = 4_096
_BITS: Final = (0, 3, 7, 8, 14, 15, 16, 30, 31, 32, 62, 63)
_EDGES: Final = [sign * (1 << bits) + off for bits in _BITS for sign in (1, -1) for off in (-1, 0, 1)]
"""The numbers at which a C integer or a varint gets too small."""


def mutated(corpus: Sequence[bytes], chance: Random) -> bytes:
    content = bytearray(chance.choice(corpus))
    for _ in range(chance.choice((1, 1, 1, 2, 2, 4, 8))):
        # The arguments and the headers stand first, so half of the changes go there.
        at = chance.randrange(min(len(content), chance.choice((100, _BYTES_MAX))) + 1)
        put = _piece(content[at : at + 1], corpus, chance)
        # Most changes keep the size, because the lengths around them would refuse any other.
        content[
            at : at + chance.choice((*[len(put)] * 6, 0, 1, chance.randrange(20), chance.randrange(_BYTES_MAX)))
        ] = put
    return bytes(content[:_BYTES_MAX])


def _piece(old: bytearray, corpus: Sequence[bytes], chance: Random) -> bytes:
    match chance.randrange(8):
        case 0:
            return bytes([each ^ 1 << chance.randrange(8) for each in old])
        case 1 | 2:
            return bytes([(each + chance.choice((-2, -1, 1, 2))) % 256 for each in old])
        case 3:
            return chance.randbytes(chance.choice((0, 1, 1, 2, 8)))
        case 4 | 5:
            size = chance.choice((1, 2, 4, 8, 8))
            return (chance.choice(_EDGES) % 256**size).to_bytes(size)
        case 6:
            return varint(max(-(1 << 63), min(chance.choice(_EDGES), (1 << 63) - 1)))
    other = chance.choice(corpus)
    return other[chance.randrange(len(other) + 1) :][: chance.choice((4, 20, 100, _BYTES_MAX))]


class Branches:
    """Counts the branches that this process has taken in some files. Each reports once, and costs nothing afterwards."""

    def __init__(self, files: Collection[str]) -> None:
        self.count = 0
        self._files = files
        monitoring, tool = sys.monitoring, sys.monitoring.PROFILER_ID
        monitoring.use_tool_id(tool, "fuzzer")
        for event in (monitoring.events.BRANCH_LEFT, monitoring.events.BRANCH_RIGHT):
            monitoring.register_callback(tool, event, self._note)
        monitoring.set_events(tool, monitoring.events.BRANCH_LEFT | monitoring.events.BRANCH_RIGHT)

    def restart(self) -> None:
        self.count = 0
        sys.monitoring.restart_events()

    def _note(self, code: CodeType, origin: int, destination: int) -> object:
        self.count += code.co_filename in self._files
        return sys.monitoring.DISABLE
