"""The interface to an object store.

Names are relative to the store's URL, with `/` between their parts. Every call ends within a bounded time, and a failure
raises `StoreError`. A write that has failed may still take effect, also much later.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from typing import NamedTuple, Protocol

from raftkafka.model.errors import RaftKafkaError

Content = bytes | memoryview


class StoreError(RaftKafkaError):
    """The store has failed or refused. It is no `StorageError`, because no replica goes offline for it (O7).

    The message is one line, and has no credentials.
    """


class BadObjectError(StoreError):
    """An object is missing or damaged. The message names it."""


class Versioned(NamedTuple):
    """An object's bytes, and the version that they belong to."""

    content: bytes
    version: object
    """It has a meaning only for `swap` of the same store."""
    modified_ms: int | None = None
    """When the object was written, in milliseconds since the epoch by the store's own clock. None if it tells no time."""


class ObjectStore(Protocol):
    """Named objects of bytes that all nodes share, in a bucket or a directory."""

    def describe(self, name: str) -> str:
        """The URL of an object, for messages."""
        ...

    async def put(self, name: str, content: Content) -> None:
        """Write a whole object durably. Readers see all of it or nothing."""
        ...

    async def get(self, name: str, span: range | None = None) -> Content:
        """The object, or those of the bytes in `span` that it has. Raises BadObjectError if it is missing."""
        ...

    async def get_versioned(self, name: str) -> Versioned | None:
        """The object with its version, for a later `swap`. None if it is missing."""
        ...

    async def swap(self, name: str, content: bytes, version: object) -> bool:
        """Write the object if it still has `version`, or with None if it is still missing. True if it was written.

        False may also mean that a repeated request has met its own first attempt.
        """
        ...

    def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        """The names of all objects below `directory`, in pages. Those of one directory should be adjacent."""
        ...

    async def delete(self, names: Sequence[str]) -> None:
        """Delete the objects. Missing ones are no error."""
        ...

    async def probe(self) -> None:
        """Try each kind of request. The error says which setting is probably wrong."""
        ...

    def close(self) -> None:
        """Release the store's threads and connections, without waiting for a call. No call may follow."""
        ...
