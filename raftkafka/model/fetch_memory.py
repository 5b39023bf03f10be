"""What a connection knows about the memory of its fetches (`broker.fetch.memory`)."""

from __future__ import annotations

from typing import Protocol


class Reserved(Protocol):
    """The memory for the records of one response."""

    size_bytes: int

    def moved(self) -> None:
        """The socket has taken a part of the response."""

    def release(self) -> None:
        """The whole response has left the process."""


class FetchAccount(Protocol):
    """The reservations of one connection."""

    held_bytes: int

    def close(self) -> None:
        """The connection is gone: release all of them."""
