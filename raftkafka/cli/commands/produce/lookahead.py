"""Shows the input of `rk produce` to a check before its first line is sent.

A regular file is read twice. A pipe may never end, so only its beginning is held back.
"""

from __future__ import annotations

import asyncio
import os
import stat
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Final

from raftkafka.operations.text_formats.lines import CHUNK_BYTES, read_file

PAUSE_S: Final = 2.0
"""A pipe that is silent for so long counts as a live stream, whose lines must not wait."""
HOLD_S: Final = 10.0
HOLD_BYTES: Final = 128 << 20

Groups = AsyncIterator[list[bytes]]
Examine = Callable[[list[bytes]], Awaitable[bool]]
"""It gets the next lines, and returns whether it wants more. An exception ends the command."""


def second_reading(file: Path | None) -> AsyncIterator[bytes] | None:
    """The chunks of the file or of stdin, without using them up. None unless that is a regular file."""
    if file is not None:
        return read_file(str(file)) if file.is_file() else None
    return _read_from(os.lseek(0, 0, os.SEEK_CUR)) if stat.S_ISREG(os.fstat(0).st_mode) else None


async def _read_from(position: int) -> AsyncIterator[bytes]:
    while chunk := await asyncio.to_thread(os.pread, 0, CHUNK_BYTES, position):
        position += len(chunk)
        yield chunk


async def held_back(groups: Groups, examine: Examine) -> AsyncGenerator[list[bytes]]:
    """The same groups. The first is passed on once all are examined, the input pauses, or a limit is reached."""
    now = asyncio.get_running_loop().time
    held: deque[list[bytes]] = deque()
    held_bytes = 0
    following = asyncio.ensure_future(anext(groups, None))
    try:
        await asyncio.wait([following])
        deadline = now() + HOLD_S
        # A failure of the input stays in `following`, because the lines before it are sent.
        while following.done() and not following.exception() and (group := following.result()) is not None:
            held.append(group)
            held_bytes += sum(map(len, group))
            wants_more = await examine(group)
            following = asyncio.ensure_future(anext(groups, None))
            if not wants_more or held_bytes >= HOLD_BYTES or now() >= deadline:
                break
            await asyncio.wait([following], timeout=PAUSE_S)

        while held:
            yield held.popleft()
        group = await following
        while group is not None:
            yield group
            group = await anext(groups, None)
    finally:
        following.cancel()
        await asyncio.gather(following, return_exceptions=True)
