"""Opens the store that a request names as the *source* of a backup: the node's own store, or another one.

Invariant: the node's credentials, and the platform's, go only to the service of the node's own settings. A request
that names another endpoint must bring its key.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import aclosing
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.model.api.backup import BackupSource, StoreAccess
from raftkafka.model.backup import Restore
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.shape import Shape
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.ports.object_store import ObjectStore
from raftkafka.services.backup.reader import BackupReader
from raftkafka.settings.keys import tiering as keys
from raftkafka.settings.values import ObjectStoreSettings

OpenStore = Callable[[ObjectStoreSettings, str], ObjectStore]
"""Opens a store. The text has further certificate authorities to trust. Raises ConfigurationError."""

_SOURCE: Final = Shape(BackupSource)
_SERVICE_CHARS: Final = 3
"""So many characters of a URL tell the kind of service, as in "s3:"."""


class _RestoreReader(NamedTuple):
    restore_id: str
    reader: BackupReader


class BackupSources:
    """Gives a reader for each source, and keeps that of the running restore open."""

    def __init__(self, context: ControllerContext, own_store: ObjectStore | None, open_store: OpenStore) -> None:
        self._context = context
        self._own_store = own_store
        self._open_store = open_store
        self._of_restore: _RestoreReader | None = None

    def reader(self, source: BackupSource) -> BackupReader:
        """A new reader, which the caller closes. Raises ApiError if the source is invalid or lacks a key."""
        live = self._context.live
        own = live.file.object_store
        url = (source.url or own.url).rstrip("/")
        access = source.access
        if access == StoreAccess(endpoint=own.endpoint, region=own.region, account=own.account):
            access = None  # The operator has passed a node's own file, which relies on the platform's credentials.

        if self._own_store is not None and access is None and url == own.url.rstrip("/"):
            return BackupReader(self._own_store, lambda: live.log, is_own=True)
        try:
            store = self._open_other(url, access)
        except ConfigurationError as error:
            raise ApiError(ErrorCode.INVALID_REQUEST, str(error)) from None
        return BackupReader(store, lambda: live.log, is_own=False)

    def _open_other(self, url: str, access: StoreAccess | None) -> ObjectStore:
        """Open a store with the request's `access`, or else with the node's settings. Raises ConfigurationError."""
        if not url:
            raise ConfigurationError("this cluster has no object.store.url; name a backup with --from")
        own = self._context.live.file.object_store
        if access is None:
            settings = replace(own, url=url)
            authorities = ""
        else:
            settings = ObjectStoreSettings(
                url=url,
                endpoint=access.endpoint,
                region=access.region,
                account=access.account,
                access_key=access.access_key,
                secret_key=access.secret_key,
            )
            authorities = access.authorities
        keys.check(settings)

        # Without a key, the store's client would use the platform's credentials.
        has_key = bool(settings.secret_key or settings.secret_key_file)
        is_directory = url.startswith("file:")
        is_own_service = access is None and url[:_SERVICE_CHARS] == own.url[:_SERVICE_CHARS]
        if not (has_key or is_directory or is_own_service):
            raise ConfigurationError(f"the nodes have no key for {url}; give one with --from-config")
        return self._open_store(settings, authorities)

    def opened(self, source: BackupSource) -> aclosing[BackupReader]:
        """As `reader`, for an `async with` block."""
        return aclosing(self.reader(source))

    def sealed(self, source: BackupSource) -> bytes:
        """The source encrypted with the cluster secret, so that the metadata can carry its key to all nodes."""
        return self._context.sources.encrypt(cbor.encode(_SOURCE.encode(source)))

    def of_restore(self, restore: Restore) -> BackupReader:
        """The reader for a restore's source. It stays open until the restore ends. Raises ApiError."""
        if self._of_restore is None or self._of_restore.restore_id != restore.restore_id:
            reader = self.reader(self._unsealed(restore.sealed_source))
            self._of_restore = _RestoreReader(restore_id=restore.restore_id, reader=reader)
        return self._of_restore.reader

    def _unsealed(self, sealed: bytes) -> BackupSource:
        plain = self._context.sources.decrypt(sealed)
        if plain is None:
            raise ApiError(ErrorCode.INVALID_REQUEST, "the cluster secret has changed; cancel and restore again")
        return _SOURCE.decode(cbor.decode(plain, size_max=len(plain)))

    def forget_restore(self) -> None:
        """Drop the restore's reader without closing it: a step may still use it. Its connections and threads end unaided."""
        self._of_restore = None

    async def close(self) -> None:
        if self._of_restore is not None:
            await self._of_restore.reader.aclose()
