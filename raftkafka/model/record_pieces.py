"""Records for a follower in several buffers. The native codec sends them as they are, which saves a copy. Layer 0."""

from __future__ import annotations


class RecordPieces:
    """It stands for the `records` of a fetch response between the handler and the codec. Clients never see it."""

    __slots__ = ("_size", "buffers")

    def __init__(self, buffers: list[bytes | memoryview]) -> None:
        self.buffers = buffers
        self._size = sum(map(len, buffers))

    def __len__(self) -> int:
        return self._size

    def __bytes__(self) -> bytes:
        return b"".join(self.buffers)


def buffers_of(records: bytes | memoryview | RecordPieces) -> list[bytes | memoryview]:
    return records.buffers if isinstance(records, RecordPieces) else [records]
