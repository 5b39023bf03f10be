"""Snapshot transfer: the leader splits a snapshot into chunks, and the follower reassembles them.

No I/O. The library sends a snapshot as one message. Here only a window of chunks is in flight, so neither side
buffers more than the snapshot and heartbeats are not delayed. Invariant: a transfer belongs to one term and one link;
any break in its sequence aborts it, and the leader starts again.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from raftkafka.adapters.raft.messages import SnapshotChunk
from raftkafka.adapters.raft.snapshot import SNAPSHOT_MAX_BYTES

CHUNK_BYTES: Final = 256 << 10
WINDOW_CHUNKS: Final = 4


@dataclass(slots=True, kw_only=True)
class OutgoingTransfer:
    """The leader's side, for one follower."""

    term: int
    content: bytes
    chunk_bytes: int = CHUNK_BYTES
    position: int = 0
    under_way: deque[int] = field(default_factory=deque)

    def chunks(self, *, commit_index: int, number: int) -> Iterator[SnapshotChunk]:
        """Yield the chunks that fit in the window, numbered from `number` on."""
        while len(self.under_way) < WINDOW_CHUNKS and self.position < len(self.content):
            chunk = SnapshotChunk(
                term=self.term,
                commit_index=commit_index,
                number=number,
                position=self.position,
                total=len(self.content),
                chunk=self.content[self.position : self.position + self.chunk_bytes],
            )
            self.under_way.append(number)
            self.position += len(chunk.chunk)
            number += 1
            yield chunk

    def answered(self, number: int) -> None:
        """Answers arrive in order, so an answer also acknowledges all earlier chunks."""
        while self.under_way and self.under_way[0] <= number:
            self.under_way.popleft()

    @property
    def is_done(self) -> bool:
        return self.position == len(self.content) and not self.under_way


class IncomingTransfer:
    """The follower's side: at most one snapshot at a time."""

    def __init__(self) -> None:
        self._term = -1
        self._total = 0
        self._parts: list[bytes] = []
        self._received = 0

    def add(self, chunk: SnapshotChunk) -> bytes | None:
        """Return the snapshot if `chunk` completes it. A chunk that is out of sequence is ignored."""
        if chunk.position == 0:
            self._term, self._total, self._parts, self._received = chunk.term, chunk.total, [], 0
        fits = chunk.term == self._term and chunk.total == self._total and chunk.position == self._received
        if not fits or chunk.total > SNAPSHOT_MAX_BYTES:
            self.drop()
            return None
        self._parts.append(chunk.chunk)
        self._received += len(chunk.chunk)
        if not chunk.is_last:
            return None
        content = b"".join(self._parts)
        self.drop()
        return content

    def drop(self) -> None:
        self._term, self._parts, self._received = -1, [], 0
