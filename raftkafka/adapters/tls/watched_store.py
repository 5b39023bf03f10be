"""A keystore or truststore that is read again when its file changes."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.adapters.system.file_stamps import stamp_of
from raftkafka.client.connection.stores import source_of
from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.tls import StoreSettings


class WatchedStore[T]:
    """`content` is the last that could be read, and `error` says why the file cannot be read now.

    Raises:
        ConfigurationError: the first read has failed.
    """

    def __init__(self, settings: StoreSettings, prefix: str, read: Callable[[], T]) -> None:
        self.settings = settings
        self.source = source_of(settings, prefix)
        self._read = read
        self._stamp = stamp_of(settings.location)
        self.content = read()
        self.error = ""

    def refresh(self, *, retries: bool) -> bool:
        """Return whether there is news. An error may pass without a change of the file, like a lack of descriptors."""
        stamp, error = self._stamp, self.error
        self._stamp = stamp_of(self.settings.location)
        if stamp != self._stamp or (retries and error):
            try:
                self.content, self.error = self._read(), ""
            except ConfigurationError as refusal:
                self.error = str(refusal)
        return (stamp, error) != (self._stamp, self.error)
