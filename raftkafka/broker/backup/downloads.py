"""Downloads pieces ahead of their use, within a bounded memory. Layer 3."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Iterable
from typing import Final, TypeVar

from raftkafka.broker.backup.reader import Reader
from raftkafka.model.api.backup_steps import Piece
from raftkafka.ports.object_store import Content, StoreError

AHEAD_BYTES: Final = 64 << 20
AHEAD: Final = 64

_T = TypeVar("_T")


async def downloaded(
    reader: Reader, wanted: Iterable[tuple[_T, Piece]]
) -> AsyncGenerator[tuple[_T, Piece, Content | StoreError], None]:
    """The content or the failure of each piece, in order. `wanted` is read lazily. The caller closes the generator."""

    async def read(piece: Piece) -> Content | StoreError:
        try:
            return await reader.read(piece)
        except StoreError as error:
            return error

    running: deque[tuple[_T, Piece, asyncio.Future[Content | StoreError]]] = deque()
    left, size = iter(wanted), 0
    try:
        while True:
            while size < AHEAD_BYTES and len(running) < AHEAD and (each := next(left, None)) is not None:
                running.append((*each, asyncio.ensure_future(read(each[1]))))
                size += each[1].size
            if not running:
                return
            owner, piece, content = running[0]
            yield owner, piece, await content
            size -= running.popleft()[1].size
    finally:
        for *_, content in running:
            content.cancel()
        await asyncio.gather(*[content for *_, content in running], return_exceptions=True)
