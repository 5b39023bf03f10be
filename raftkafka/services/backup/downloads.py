"""Downloads *pieces*, which are byte ranges of a backup's objects, ahead of their use, and verifies their checksums.

Runs on the leaders that restore records, and on the controller when it verifies a backup or reads group offsets. Pieces
that lie close together in an object share a request. Invariant: the memory of the pieces that are downloaded ahead is bounded.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Iterable, Iterator, Sequence
from itertools import repeat
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.broker.fetch.records import keep_freed_buffers
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import Piece
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.services.backup.reader import BackupReader

AHEAD_BYTES: Final = 80 << 20
"""The budget of the pieces that are requested and not yet used."""
FIRST_AHEAD_BYTES: Final = 32 << 20
"""The budget begins with this, and grows by each used piece. So a step of a restore ends in time on a slow line too."""
REFILL_BELOW: Final = 0.8
"""New requests begin only below this share of the budget. Many pieces are then taken at once, and can share requests."""
REQUEST_BYTES: Final = 1 << 20
"""What each request costs of the budget, which limits their number."""
PIECE_BYTES: Final = 32 << 10
"""What each piece costs besides its size, which limits their number."""
GAP_BYTES: Final = 128 << 10
"""Downloading so much in vain between two pieces is cheaper than another request."""


class _Request:
    """One request for a range of an object. `pieces` may grow until the caller next yields to the event loop."""

    def __init__(self, reader: BackupReader, first: Piece) -> None:
        self.pieces = [first]
        self.outcomes = asyncio.ensure_future(_download(reader, self.pieces))

    def gap_before(self, piece: Piece) -> int:
        """The bytes between the end of this request and `piece`. Negative if the piece begins earlier."""
        last = self.pieces[-1]
        return piece.position - (last.position + last.size)


class _Requested[T](NamedTuple):
    """A piece that is requested and not yet used."""

    label: T
    piece: Piece
    request: _Request
    cost_bytes: int


async def downloaded[T](
    reader: BackupReader, wanted: Iterable[tuple[T, Piece]]
) -> AsyncGenerator[tuple[T, Piece, Content | StoreError]]:
    """Yield the caller's label, the piece, and its content or its failure, in the order of `wanted`.

    `wanted` is read lazily. The caller closes the generator, which cancels the remaining requests.
    """
    remaining = iter(wanted)
    ahead: deque[_Requested[T]] = deque()
    ahead_bytes = 0
    budget_bytes = min(FIRST_AHEAD_BYTES, AHEAD_BYTES)
    keep_freed_buffers()
    try:
        while True:
            if ahead_bytes < REFILL_BELOW * budget_bytes:
                for requested in _request_more(reader, remaining, budget_bytes=budget_bytes - ahead_bytes):
                    ahead.append(requested)
                    ahead_bytes += requested.cost_bytes
            if not ahead:
                return
            first = ahead[0]
            outcomes = await first.request.outcomes
            yield first.label, first.piece, await in_slices(outcomes.__next__)
            ahead.popleft()
            ahead_bytes -= first.cost_bytes
            budget_bytes = min(budget_bytes + first.cost_bytes, AHEAD_BYTES)
    finally:
        unused = [each.request.outcomes for each in ahead]
        for future in unused:
            future.cancel()
        await asyncio.gather(*unused, return_exceptions=True)


def _request_more[T](
    reader: BackupReader, remaining: Iterator[tuple[T, Piece]], *, budget_bytes: int
) -> Iterator[_Requested[T]]:
    """Take pieces from `remaining` and request them, until the budget is used up."""
    last_requests: dict[str, _Request] = {}
    for label, piece in remaining:
        request = last_requests.get(piece.name)
        if request is not None and 0 <= request.gap_before(piece) <= GAP_BYTES:
            overhead_bytes = request.gap_before(piece)
            request.pieces.append(piece)
        else:
            overhead_bytes = REQUEST_BYTES
            request = _Request(reader, piece)
            last_requests[piece.name] = request
        cost_bytes = piece.size + PIECE_BYTES + overhead_bytes
        yield _Requested(label=label, piece=piece, request=request, cost_bytes=cost_bytes)
        budget_bytes -= cost_bytes
        if budget_bytes <= 0:
            return


async def _download(reader: BackupReader, pieces: Sequence[Piece]) -> Iterator[Content | StoreError]:
    """The outcome for each of these pieces of one object. A checksum is computed only when its piece is taken."""
    first = pieces[0]
    last = pieces[-1]
    try:
        content = await reader.get(first.name, range(first.position, last.position + last.size))
    except StoreError as error:
        return repeat(error)
    return _verified(memoryview(content), pieces, description=reader.store.describe(first.name))


def _verified(content: memoryview, pieces: Sequence[Piece], *, description: str) -> Iterator[Content | StoreError]:
    for piece in pieces:
        start = piece.position - pieces[0].position
        part = content[start : start + piece.size]
        if len(part) == piece.size and crc32c(part) == piece.crc:
            yield part
        else:
            yield BadObjectError(f"the object {description} is damaged: a checksum is wrong")
