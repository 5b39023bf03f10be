"""Opens the stores that requests name.

Layer 3. Invariant: the node's credentials, and the platform's, go only to the service of the node's own settings. A request
that names another endpoint must bring its key.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import aclosing
from dataclasses import replace
from typing import Final

from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.model import cbor
from raftkafka.model.api.backup import BackupSource, StoreAccess
from raftkafka.model.backup import Restore
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.settings.keys import tiering as keys
from raftkafka.model.settings.values import ObjectStoreSettings
from raftkafka.model.shape import Shape
from raftkafka.ports.object_store import ObjectStore

OpenStore = Callable[[ObjectStoreSettings, str], ObjectStore]
"""Takes further authorities as text. Raises ConfigurationError."""

_SOURCE: Final = Shape(BackupSource)
_SETTINGS: Final = ("endpoint", "region", "account", "access_key", "secret_key")


class Sources:
    """The methods raise ApiError."""

    def __init__(self, site: ControllerContext, own_store: ObjectStore | None, open_store: OpenStore) -> None:
        self._site, self._own_store, self._open_store = site, own_store, open_store
        self._of_restore: tuple[str, Reader] | None = None

    def reader(self, source: BackupSource) -> Reader:
        own, access = self._site.live.file.object_store, source.access
        if access == StoreAccess(endpoint=own.endpoint, region=own.region, account=own.account):
            access = None  # a node's own file, with the platform's credentials
        url = (source.url or own.url).rstrip("/")
        if self._own_store is not None and access is None and url == own.url.rstrip("/"):
            return Reader(self._own_store, lambda: self._site.live.log, is_own=True)
        settings = replace(own, url=url)
        if access is not None:
            settings = ObjectStoreSettings(url=url, **{each: getattr(access, each) for each in _SETTINGS})
        has_key = bool(settings.secret_key or settings.secret_key_file)
        try:
            if not url:
                raise ConfigurationError("this cluster has no object.store.url; name a backup with --from")
            keys.check(settings)
            if not (has_key or url.startswith("file:") or (access is None and url[:3] == own.url[:3])):
                raise ConfigurationError(f"the nodes have no key for {url}; give one with --from-config")
            store = self._open_store(settings, "" if access is None else access.authorities)
        except ConfigurationError as error:
            raise ApiError(ErrorCode.INVALID_REQUEST, str(error)) from None
        return Reader(store, lambda: self._site.live.log, is_own=False)

    def opened(self, source: BackupSource) -> aclosing[Reader]:
        return aclosing(self.reader(source))

    def sealed(self, source: BackupSource) -> bytes:
        return self._site.sources.encrypt(cbor.encode(_SOURCE.encode(source)))

    def of_restore(self, restore: Restore) -> Reader:
        """It stays open until the restore ends."""
        if self._of_restore is None or self._of_restore[0] != restore.restore_id:
            if (plain := self._site.sources.decrypt(restore.sealed_source)) is None:
                raise ApiError(ErrorCode.INVALID_REQUEST, "the cluster secret has changed; cancel and restore again")
            self._of_restore = restore.restore_id, self.reader(_SOURCE.decode(cbor.decode(plain, size_max=len(plain))))
        return self._of_restore[1]

    def forget_restore(self) -> None:
        """A step may still use the reader. Its connections and idle threads end without a call."""
        self._of_restore = None

    async def close(self) -> None:
        if self._of_restore is not None:
            await self._of_restore[1].aclose()
