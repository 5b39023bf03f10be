"""A bucket of S3, Google Cloud Storage or Azure, through the library obstore. Implements `ports.object_store.ObjectStore`.

Layer 4. Requests run in obstore's threads. Invariant: obstore's exceptions never leave this module, not even as the context
of another, because they quote signed URLs and the service's responses, which quote keys.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final, TypeVar

import obstore
from obstore.exceptions import BaseError

from raftkafka.adapters.stores.bucket_clients import Client, open_client, without_empty
from raftkafka.adapters.stores.bucket_errors import ConnectionClosedError, UnmetConditionError, store_error
from raftkafka.adapters.stores.probe import probe
from raftkafka.model.settings.values import ObjectStoreSettings
from raftkafka.ports.object_store import BadObjectError, Content, StoreError, Versioned

TIMEOUT_S: Final = 30.0
"""The limit for one call of obstore, with its retries."""
REPEATS: Final = 3
"""How often a swap or a deletion is repeated after its connection was closed."""
PAGE_NAMES: Final = 1_000
"""The names in one page of a listing."""
DELETE_NAMES: Final = {"s3": 250, "az": 250, "gs": 30}
"""The objects that one call deletes, by the URL's scheme. Google has no request that deletes several objects."""

_OBSTORE_ERRORS: Final = (BaseError, OSError, ValueError)
_T = TypeVar("_T")


class BucketStore:
    """The objects under one URL of a cloud's object store. Each method raises StoreError if a request fails."""

    def __init__(self, settings: ObjectStoreSettings, *, secret: str, authorities: str) -> None:
        """`authorities` is PEM text, or empty. A malformed key does not raise here: it fails each call, as a wrong one does."""
        self._url = settings.url.rstrip("/")
        self._endpoint = settings.endpoint
        self._opened: Client | None = None
        with suppress(*_OBSTORE_ERRORS):
            self._opened = open_client(settings, secret=secret, authorities=authorities)

    def describe(self, name: str) -> str:
        """The URL of an object, for messages."""
        return f"{self._url}/{name}"

    async def put(self, name: str, content: Content) -> None:
        """Write an object in one request. A multipart upload that fails would leave parts that no listing shows."""
        await self._call(name, obstore.put_async(self._client, name, content, use_multipart=False))

    async def get(self, name: str, span: range | None = None) -> Content:
        """The object, or those of the bytes in `span` that it has. Raises BadObjectError if it is missing."""
        if span is None:
            content, _ = await self._call(name, self._get_whole(name))
            return content
        # A range cannot be empty, and the request must still tell whether the object exists.
        length = max(len(span), 1)
        try:
            request = obstore.get_range_async(self._client, name, start=span.start, length=length)
            return memoryview(await self._call(name, request))[: len(span)]
        except UnmetConditionError:
            return b""  # The span begins after the object's end.

    async def get_versioned(self, name: str) -> Versioned | None:
        """The object with the version that `swap` takes, or None if it is missing."""
        try:
            content, version = await self._call(name, self._get_whole(name))
        except BadObjectError:
            return None
        return Versioned(content=bytes(content), version=version)

    async def swap(self, name: str, content: bytes, version: Any) -> bool:
        """Write the object if it still has `version`, or with None if it is still missing. False if the store refuses."""
        request = partial(obstore.put_async, self._client, name, content, mode=version or "create")
        try:
            await self._call_repeating(name, request)
        except UnmetConditionError:
            return False
        return True

    async def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        """The names of all objects below `directory`, in pages."""
        pages = obstore.list(self._client, directory, chunk_size=PAGE_NAMES)
        while True:
            page = await self._call(directory, anext(pages, None))
            if not page:
                return
            yield [each["path"] for each in page]

    async def delete(self, names: Sequence[str]) -> None:
        """Delete the objects. Missing ones are no error."""
        scheme, _, _ = self._url.partition(":")
        names_per_call = DELETE_NAMES[scheme]
        for first in range(0, len(names), names_per_call):
            await self._delete_together(names[first : first + names_per_call])

    async def probe(self) -> None:
        """Try each kind of request."""
        await probe(self)

    def close(self) -> None:
        """Nothing to do: the connections close with the last reference."""

    @property
    def _client(self) -> Client:
        if self._opened is None:
            raise StoreError(
                f"{self._url}: the secret key, object.store.ca.file or the platform's variables are malformed or "
                "incomplete; gs:// takes a service account's JSON, and az:// needs object.store.account"
            )
        return self._opened

    async def _get_whole(self, name: str) -> tuple[memoryview, object]:
        """An object and its version, which is an ETag, a version id or both. It must run within `_call`."""
        found = await obstore.get_async(self._client, name)
        version = without_empty(e_tag=found.meta["e_tag"], version=found.meta["version"])
        return memoryview(await found.bytes_async()), version

    async def _delete_together(self, names: Sequence[str]) -> None:
        try:
            await self._call_repeating(names[0], partial(obstore.delete_async, self._client, names))
        except BadObjectError:
            # Google and Azure report a missing object, and obstore then skips the others.
            if len(names) > 1:
                for name in names:
                    await self._delete_together([name])

    async def _call(self, name: str, request: Awaitable[_T]) -> _T:
        """Await a request of obstore for the object `name`, within the timeout. Raises StoreError."""
        try:
            async with asyncio.timeout(TIMEOUT_S):
                return await request
        except _OBSTORE_ERRORS as error:
            failure = store_error(error, url=self.describe(name), endpoint=self._endpoint)
        try:
            raise failure  # Raised outside the handler, it has no context that a traceback could show.
        finally:
            del failure  # Its traceback refers to this frame, and the cycle would keep the caller's buffers.

    async def _call_repeating(self, name: str, request: Callable[[], Awaitable[object]]) -> object:
        """As `_call`, but again if the connection was closed.

        obstore repeats no swap or deletion in that case, and MinIO closes a connection after each refused swap.
        """
        for _ in range(REPEATS):
            with suppress(ConnectionClosedError):
                return await self._call(name, request())
        return await self._call(name, request())
