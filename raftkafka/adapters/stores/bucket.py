"""A bucket of S3, Google Cloud Storage or Azure, through obstore. Implements `ports.object_store.ObjectStore`.

Layer 4. Requests run in obstore's threads. Invariant: obstore's messages never leave this module, because they quote signed
URLs and the service's answers, which quote keys.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any, Final, TypeVar

import obstore
from obstore.exceptions import AlreadyExistsError, BaseError, PreconditionError
from obstore.store import AzureStore, GCSStore, S3Store

from raftkafka.adapters.stores.probe import probe
from raftkafka.model.settings.values import ObjectStoreSettings
from raftkafka.ports.object_store import BadObjectError, Content, StoreError, Versioned

TIMEOUT_S: Final = 30.0
"""Of one call, with its retries."""
REPEATS: Final = 3
PAGE_NAMES: Final = 1_000
DELETE_NAMES: Final = {"s3": 250, "az": 250, "gs": 30}
"""Of one call. Google has no request that deletes several objects."""

_ENDPOINT: Final = "check object.store.endpoint"
_CLOSED: Final = "ConnectionReset|BrokenPipe|IncompleteMessage"
_CAUSES: Final = {
    "NoSuchBucket|ContainerNotFound|InvalidBucketName": "the bucket does not exist; check object.store.url",
    "RequestTimeTooSkewed": "this host's clock differs from the store's",
    "AuthorizationHeaderMalformed|(Bare|Permanent)Redirect": "the bucket is elsewhere; check object.store.region",
    "InvalidAccessKeyId": "the store does not know the key; check object.store.access.key",
    "SignatureDoesNotMatch|AuthenticationFailed": "the signature is refused; check object.store.secret.key",
    "TokenRequest|/latest/api/token|/oauth2/token": "no credentials could be obtained; set object.store.secret.key",
    "status code: 40[13]": "access is denied; check object.store.secret.key or the platform's identity, and its rights",
    "status code: (429|5)": "the store is failing or overloaded",
    "status code: ": f"the store refuses the request; {_ENDPOINT}",
    "InvalidCertificate": "the endpoint's certificate is not trusted for its name; check object.store.ca.file",
    "InvalidMessage": f"the endpoint does not speak TLS; {_ENDPOINT}",
    "dns error": f"the host name is unknown; {_ENDPOINT}",
    "TimedOut": f"no answer in time; {_ENDPOINT}",
    _CLOSED: f"the store has closed the connection; {_ENDPOINT}",
    "ConnectError|kind: Connect": f"no connection can be made; {_ENDPOINT}",
    "": f"the answer is broken or not that of an object store; {_ENDPOINT}",
}
"""The first pattern that is found in obstore's message explains the failure."""

_T = TypeVar("_T")
_Client = S3Store | GCSStore | AzureStore


class BucketStore:
    def __init__(self, settings: ObjectStoreSettings, *, secret: str, authorities: str) -> None:
        """`authorities` is PEM text, or empty. A malformed key fails each call, as a wrong one does."""
        self._url, self._endpoint = settings.url.rstrip("/"), settings.endpoint
        self._opened: _Client | None = None
        with suppress(BaseError, OSError, ValueError):
            self._opened = _open(settings, secret, authorities)

    @property
    def _client(self) -> _Client:
        if self._opened is None:
            raise StoreError(
                f"{self._url}: the secret key, object.store.ca.file or the platform's variables are malformed or "
                "incomplete; gs:// takes a service account's JSON, and az:// needs object.store.account"
            )
        return self._opened

    def describe(self, name: str) -> str:
        return f"{self._url}/{name}"

    async def _call(self, name: str, request: Awaitable[_T]) -> _T:
        try:
            async with asyncio.timeout(TIMEOUT_S):
                return await request
        except (BaseError, OSError, ValueError) as error:
            text = "TimedOut" if isinstance(error, TimeoutError) else str(error)
            is_missing = isinstance(error, FileNotFoundError) and not re.search("NoSuchBucket|ContainerNotFound", text)
            is_unmet = isinstance(error, AlreadyExistsError | PreconditionError) or "status code: 416" in text
            kind = _UnmetError if is_unmet else _ClosedError if re.search(_CLOSED, text) else StoreError
        # Raised here, the error has no context that a traceback could show.
        if is_missing:
            raise BadObjectError(f"the object {self.describe(name)} is missing")
        cause = next(said for pattern, said in _CAUSES.items() if re.search(pattern, text))
        if status := re.search(r"status code: (\d{3})(?:.*?<Code>([A-Za-z]{1,40})<)?", text, re.DOTALL):
            cause += f" (HTTP {' '.join(filter(None, status.groups()))})"
        raise kind(f"{self.describe(name)}{self._endpoint and ' at '}{self._endpoint}: {cause}")

    async def put(self, name: str, content: Content) -> None:
        await self._call(name, obstore.put_async(self._client, name, content, use_multipart=False))

    async def get(self, name: str, span: range | None = None) -> Content:
        if span is None:
            return (await self._call(name, self._whole(name)))[0]
        try:
            request = obstore.get_range_async(self._client, name, start=span.start, length=len(span) or 1)
            return memoryview(await self._call(name, request))[: len(span)]
        except _UnmetError:
            return b""

    async def _whole(self, name: str) -> tuple[memoryview, object]:
        found = await obstore.get_async(self._client, name)
        version = _given(e_tag=found.meta["e_tag"], version=found.meta["version"])
        return memoryview(await found.bytes_async()), version

    async def get_versioned(self, name: str) -> Versioned | None:
        try:
            content, version = await self._call(name, self._whole(name))
        except BadObjectError:
            return None
        return Versioned(bytes(content), version)

    async def swap(self, name: str, content: bytes, version: Any) -> bool:
        request = partial(obstore.put_async, self._client, name, content, mode=version or "create")
        try:
            await self._repeating(name, request)
        except _UnmetError:
            return False
        return True

    async def _repeating(self, name: str, request: Callable[[], Awaitable[object]]) -> object:
        """obstore repeats no swap or deletion on a closed connection, and MinIO closes one after each refused swap."""
        for _ in range(REPEATS):
            with suppress(_ClosedError):
                return await self._call(name, request())
        return await self._call(name, request())

    async def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        pages = obstore.list(self._client, directory, chunk_size=PAGE_NAMES)
        while page := await self._call(directory, anext(pages, None)):
            yield [each["path"] for each in page]

    async def delete(self, names: Sequence[str]) -> None:
        for at in range(0, len(names), step := DELETE_NAMES[self._url[:2]]):
            some = names[at : at + step]
            try:
                await self._repeating(some[0], partial(obstore.delete_async, self._client, some))
            except BadObjectError:
                # Google and Azure report a missing object, and obstore then skips the others.
                for each in some if len(some) > 1 else ():
                    await self.delete([each])

    async def probe(self) -> None:
        await probe(self)

    def close(self) -> None:
        """The connections close with the last reference."""


class _UnmetError(StoreError):
    """The condition of a write does not hold, or a range begins after the object's end."""


class _ClosedError(StoreError):
    """The connection was closed before the answer."""


def _open(settings: ObjectStoreSettings, secret: str, authorities: str) -> _Client:
    """obstore reads the platform's variables for whatever is not given."""
    endpoint = settings.endpoint.rstrip("/")
    bucket, _, prefix = settings.url.partition("://")[2].partition("/")
    options = _given(
        prefix=prefix.rstrip("/"),
        client_options=_given(allow_http=endpoint.startswith("http:"), root_certificate=authorities, timeout="25s"),
        retry_config={"max_retries": 2, "retry_timeout": timedelta(seconds=12)},
    )
    if settings.url.startswith("gs:"):
        return GCSStore(bucket, **options, **_given(base_url=endpoint, service_account_key=secret))
    if settings.url.startswith("az:"):
        key, kind = ("sas_key", "sas_token") if "sig=" in secret else ("account_key", "access_key")
        login = {key: secret, "credential_type": kind} if secret else {}
        return AzureStore(bucket, **options, **_given(endpoint=endpoint, account_name=settings.account, **login))
    # Unlike options, a provider keeps a session token of the platform from joining the key.
    keys = {"access_key_id": settings.access_key, "secret_access_key": secret, "token": None, "expires_at": None}
    place = _given(endpoint=endpoint, aws_endpoint_url_s3=endpoint, region=settings.region)
    return S3Store(bucket, **options, **place, **_given(credential_provider=secret and keys.copy))


def _given(**values: object) -> Any:
    return {name: value for name, value in values.items() if value}
