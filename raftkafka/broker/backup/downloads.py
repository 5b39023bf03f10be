"""Downloads and checks pieces ahead of their use, within a bounded memory. Neighbours share a request. Layer 3."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Iterable, Iterator, Sequence
from itertools import repeat
from typing import Final, TypeVar

from crc32c import crc32c

from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.fetch.records import keep_freed_buffers
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import Piece
from raftkafka.ports.object_store import BadObjectError, Content, StoreError

AHEAD_BYTES, REQUEST_BYTES, PIECE_BYTES = 80 << 20, 1 << 20, 32 << 10
"""Each request and each piece counts with a size of its own, which limits their numbers too."""
GAP_BYTES: Final = 128 << 10
"""Downloading so much in vain is cheaper than another request."""

_T = TypeVar("_T")
_Reading = asyncio.Future[Iterator[Content | StoreError]]


async def downloaded(
    reader: Reader, wanted: Iterable[tuple[_T, Piece]]
) -> AsyncGenerator[tuple[_T, Piece, Content | StoreError], None]:
    """The content or the failure of each piece, in order. `wanted` is read lazily. The caller closes the generator."""
    ahead, left, size = deque[tuple[_T, Piece, _Reading, int]](), iter(wanted), 0
    keep_freed_buffers()
    try:
        while True:
            # A group may grow until its task begins, so many pieces are taken at once.
            newest, takes = dict[str, tuple[list[Piece], _Reading, int]](), size < 0.8 * AHEAD_BYTES
            while takes and size < AHEAD_BYTES and (each := next(left, None)) is not None:
                piece, (group, reading, end) = each[1], newest.get(each[1].name, ([], None, 0))
                if reading is None or not 0 <= (extra := piece.position - end) <= GAP_BYTES:
                    reading, extra = asyncio.ensure_future(_read(reader, group := [])), REQUEST_BYTES
                newest[piece.name] = group, reading, piece.position + piece.size
                group.append(piece)
                ahead.append((*each, reading, piece.size + extra + PIECE_BYTES))
                size += ahead[-1][3]
            if not ahead:
                return
            owner, piece, reading, _ = ahead[0]
            yield owner, piece, await in_slices((await reading).__next__)
            size -= ahead.popleft()[3]
    finally:
        for _, _, reading, _ in ahead:
            reading.cancel()
        await asyncio.gather(*[reading for _, _, reading, _ in ahead], return_exceptions=True)


async def _read(reader: Reader, group: Sequence[Piece]) -> Iterator[Content | StoreError]:
    name, start = group[0].name, group[0].position
    try:
        content = memoryview(await reader.get(name, range(start, group[-1].position + group[-1].size)))
    except StoreError as error:
        return repeat(error)
    damaged = BadObjectError(f"the object {reader.store.describe(name)} is damaged: a checksum is wrong")
    parts = ((each, content[each.position - start :][: each.size]) for each in group)
    return (part if (len(part), crc32c(part)) == (each.size, each.crc) else damaged for each, part in parts)
