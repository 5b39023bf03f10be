"""A bucket of S3, Google Cloud Storage or Azure, through the library obstore. Implements `ports.object_store.ObjectStore`.

Requests run in obstore's threads. Invariant: obstore's exceptions never leave this module, not even as the context
of another, because they quote signed URLs and the service's responses, which quote keys.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final

import obstore
from obstore.exceptions import BaseError

from raftkafka._input_files import SECRETS, read_bounded
from raftkafka.adapters.stores.bucket_clients import Client, open_client, without_empty
from raftkafka.adapters.stores.bucket_deletions import Deletion
from raftkafka.adapters.stores.bucket_errors import (
    ChecksumRequiredError,
    ConnectionClosedError,
    ThrottledError,
    TimedOutError,
    UnmetConditionError,
    UnsupportedError,
    blames_secret_key,
    store_error,
)
from raftkafka.adapters.stores.probe import CannotFenceError, cannot_fence, is_of_probe, probe
from raftkafka.model.text_files import text_of
from raftkafka.ports.object_store import BadObjectError, Content, StoreError, Versioned
from raftkafka.services.object_store.transfer_window import SMALL_BYTES, TransferWindow
from raftkafka.settings.values import ObjectStoreSettings

TIMEOUT_S: Final = 25.0
"""The limit for one call of obstore, with its retries."""
SLOWEST_BYTES_PER_S: Final = 100_000
"""A transfer may take longer than `TIMEOUT_S`, by the time that its bytes need at this rate."""
REPEATS: Final = 3
"""How often a swap or a deletion is repeated after its connection was closed, or after HTTP 429."""
THROTTLED_PAUSE_S: Final = 1.1
"""The pause after HTTP 429. Google and R2 allow one write a second to the same name."""
PAGE_NAMES: Final = 1_000
"""The names in one page of a listing."""
DELETE_NAMES: Final = {"s3": 250, "az": 250, "gs": 30}
"""The objects that one call deletes, by the URL's scheme. Google has no request that deletes several objects."""

_OBSTORE_ERRORS: Final = (BaseError, OSError, ValueError)
_NO_TAG: Final = "0" * 32
"""An ETag that no object has."""


class BucketStore:
    """The objects under one URL of a cloud's object store. Each method raises StoreError if a request fails."""

    def __init__(self, settings: ObjectStoreSettings, *, secret: str, authorities: str) -> None:
        """`authorities` is PEM text, or empty. A malformed key does not raise here: it fails each call, as a wrong one does."""
        self._url = settings.url.rstrip("/")
        self._settings = settings
        self._secret = secret
        self._authorities = authorities
        self._sends_checksums = False
        self._opened: Client | None = None
        self._open()
        self._downloads = TransferWindow()
        self._timed_out_downloads = 0
        self._download_timeout = ""
        """The message of the last large download that has timed out."""
        self._quotes_tags = True
        """Whether If-Match has the ETag as the store has sent it. Some releases of Ceph match it only without quotes."""
        self._why_no_deletions: str | None = None
        """Set while the probe finds that the store cannot fence."""

    def describe(self, name: str) -> str:
        """The URL of an object, for messages."""
        return f"{self._url}/{name}"

    async def put(self, name: str, content: Content) -> None:
        """Write an object in one request. A multipart upload that fails would leave parts that no listing shows."""
        await self._write(name, content, "overwrite")

    async def get(self, name: str, span: range | None = None) -> Content:
        """The object, or those of the bytes in `span` that it has. Raises BadObjectError if it is missing."""
        if span is None:
            content, _ = await self._get_whole(name)
            return content
        if len(span) <= SMALL_BYTES:
            return await self._get_span(name, span)

        timed_out_earlier = self._timed_out_downloads
        await self._downloads.wait_for_room()
        if self._timed_out_downloads != timed_out_earlier:
            # Otherwise the waiting downloads would time out one after the other, and the last caller would wait for hours.
            raise StoreError(self._download_timeout)
        try:
            with self._downloads.transferring(len(span)):
                return await self._get_span(name, span)
        except TimedOutError as error:
            self._timed_out_downloads += 1
            self._download_timeout = str(error)
            raise

    async def get_versioned(self, name: str) -> Versioned | None:
        """The object with the version that `swap` takes, or None if it is missing."""
        try:
            content, meta = await self._get_whole(name)
        except BadObjectError:
            return None
        version = without_empty(e_tag=meta["e_tag"], version=meta["version"])  # A store has either, or both.
        modified_ms = int(meta["last_modified"].timestamp() * 1000)
        # obstore reports the epoch if the response has no time.
        return Versioned(content=bytes(content), version=version, modified_ms=modified_ms or None)

    async def swap(self, name: str, content: bytes, version: Any) -> bool:
        """Write the object if it still has `version`, or with None if it is still missing. False if the store refuses."""
        quoted = self._quotes_tags  # A concurrent swap may change it.
        if await self._write_if(name, content, version, quoted=quoted):
            return True
        if not (version and self._url.startswith("s3:")):
            return False
        found = await self.get_versioned(name)
        if found is None or found.version != version:
            return False
        return await self._swap_with_other_quoting(name, content, version, quoted=not quoted)

    async def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        """The names of all objects below `directory`, in pages."""
        pages = obstore.list(self._client, directory, chunk_size=PAGE_NAMES)
        while True:
            page = await self._call(directory, anext(pages, None))
            if not page:
                return
            yield [each["path"] for each in page]

    async def delete(self, names: Sequence[str]) -> None:
        """Delete the objects. Missing ones are no error. If some are refused, the others go, and the error names the first."""
        if self._why_no_deletions is not None and not all(map(is_of_probe, names)):
            raise StoreError(f"nothing is deleted, since another cluster might need it: {self._why_no_deletions}")
        scheme, _, _ = self._url.partition(":")
        await Deletion(self._delete_together, names_per_call=DELETE_NAMES[scheme]).run(names)

    async def probe(self) -> None:
        """Try each kind of request. If the store cannot fence, only probes may delete until one succeeds (O10)."""
        if self._opened is None:
            await self._take_new_secret()
        try:
            await probe(self)
        except CannotFenceError as error:
            self._why_no_deletions = str(error)
            raise
        self._why_no_deletions = None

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

    def _open(self) -> None:
        """Create the client. After a malformed option, the earlier one stays."""
        with suppress(*_OBSTORE_ERRORS):
            self._opened = open_client(
                self._settings, secret=self._secret, authorities=self._authorities, checksums=self._sends_checksums
            )

    async def _take_new_secret(self) -> None:
        """Use what `object.store.secret.key.file` has now.

        A key that works is never replaced: the new secret may belong to an access key that only a restart will set.
        """
        path = self._settings.secret_key_file
        if path is None:
            return
        try:
            secret = text_of(await asyncio.to_thread(read_bounded, path, SECRETS)).strip()
        except OSError, ValueError:
            return
        # An empty secret would select the platform's credentials.
        if secret and secret != self._secret:
            self._secret = secret
            self._open()

    async def _get_whole(self, name: str) -> tuple[memoryview, Any]:
        """An object, and what obstore tells about it."""
        found = await self._call(name, obstore.get_async(self._client, name))
        meta = found.meta
        content = await self._call(name, found.bytes_async(), asked_bytes=meta["size"])
        return memoryview(content), meta

    async def _get_span(self, name: str, span: range) -> Content:
        # A range cannot be empty, and the request must still tell whether the object exists.
        length = max(len(span), 1)
        try:
            request = obstore.get_range_async(self._client, name, start=span.start, length=length)
            return memoryview(await self._call(name, request, asked_bytes=length))[: len(span)]
        except UnmetConditionError:
            return b""  # The span begins after the object's end.

    async def _write(self, name: str, content: Content, mode: Any) -> None:
        """Write with a mode of obstore. Checksums are sent once the store has asked for one, since others refuse them."""

        async def send() -> None:
            request = obstore.put_async(self._client, name, content, mode=mode, use_multipart=False)
            await self._call(name, request, sent_bytes=len(content))

        if not self._sends_checksums:
            with suppress(ChecksumRequiredError):
                await send()
                return
        if not self._sends_checksums:  # A concurrent write may have been faster.
            self._sends_checksums = True
            self._open()
        await send()

    async def _write_if(self, name: str, content: bytes, version: Any, *, quoted: bool) -> bool:
        """One conditional write. False if the store says that the condition does not hold."""
        if version and not quoted and "e_tag" in version:
            version = {**version, "e_tag": version["e_tag"].strip('"')}
        try:
            await _repeating(partial(self._write, name, content, version or "create"))
        except UnmetConditionError:
            return False
        except UnsupportedError:
            raise cannot_fence(self, "does not implement conditional writes") from None
        return True

    async def _swap_with_other_quoting(self, name: str, content: bytes, version: Any, *, quoted: bool) -> bool:
        """Repeat a swap that the store has refused although the object has `version`."""
        # A store might ignore a condition that it cannot parse, so it must first refuse a wrong one of this form.
        if await self._write_if(name, content, {"e_tag": f'"{_NO_TAG}"'}, quoted=quoted):
            raise cannot_fence(self, "accepts a write for a wrong version")
        is_written = await self._write_if(name, content, version, quoted=quoted)
        if is_written:
            self._quotes_tags = quoted
        return is_written

    async def _delete_together(self, names: Sequence[str]) -> None:
        await _repeating(lambda: self._call(names[0], obstore.delete_async(self._client, names)))

    async def _call[T](self, name: str, request: Awaitable[T], *, sent_bytes: int = 0, asked_bytes: int = 0) -> T:
        """Await a request of obstore for the object `name`, within the timeout. Raises StoreError."""
        try:
            async with asyncio.timeout(TIMEOUT_S + (sent_bytes + asked_bytes) / SLOWEST_BYTES_PER_S):
                return await request
        except _OBSTORE_ERRORS as error:
            failure = store_error(
                error, url=self.describe(name), settings=self._settings, sent_bytes=sent_bytes, asked_bytes=asked_bytes
            )
        try:
            if blames_secret_key(failure):
                await self._take_new_secret()
            raise failure  # Raised outside the handler, it has no context that a traceback could show.
        finally:
            del failure  # Its traceback refers to this frame, and the cycle would keep the caller's buffers.


async def _repeating(call: Callable[[], Awaitable[object]]) -> object:
    """Make a call again if the connection was closed, or after a pause if the store asks for fewer requests.

    obstore repeats no swap or deletion in the first case, and MinIO closes a connection after each refused swap.
    """
    for _ in range(REPEATS):
        try:
            return await call()
        except ConnectionClosedError:
            continue
        except ThrottledError:
            await sleep(THROTTLED_PAUSE_S)
    return await call()
