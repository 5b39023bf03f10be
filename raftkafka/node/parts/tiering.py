"""Builds tiered storage on the store of `object.store.url`. Layer 5. A node imports this module only if that is set."""

from __future__ import annotations

from pathlib import Path

from raftkafka.adapters.stores.directory import DirectoryStore
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.object_store.service import StoreService
from raftkafka.broker.requests.services import Services
from raftkafka.broker.tiering.tiering import Tiering
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings.values import ObjectStoreSettings
from raftkafka.model.text_files import text_of
from raftkafka.node.parts.given import Given
from raftkafka.ports.object_store import ObjectStore


def open_store(settings: ObjectStoreSettings, authorities: str = "") -> ObjectStore:
    """Raises ConfigurationError."""
    if settings.url.startswith("file:"):
        return DirectoryStore(Path(settings.url.removeprefix("file://")))
    from raftkafka.adapters.stores.bucket import BucketStore

    secret = settings.secret_key or _text("object.store.secret.key.file", settings.secret_key_file)
    return BucketStore(
        settings, secret=secret, authorities=authorities or _text("object.store.ca.file", settings.ca_file)
    )


def _text(key: str, path: Path | None) -> str:
    """An empty file is refused, because an unfilled secret must not select the platform's credentials."""
    try:
        text = "" if path is None else text_of(path.read_bytes()).strip()
    except ValueError as error:
        raise ConfigurationError(f"{key} {path}: {error}") from None
    except OSError as error:
        raise ConfigurationError(f"{key} {path}: cannot be read: {error.strerror}") from None
    if path is not None and not text:
        raise ConfigurationError(f"{key} {path}: is empty")
    return text


def build_tiering(given: Given, services: Services, live: LiveSettings) -> tuple[StoreService, Tiering]:
    """The node's object store, and tiered storage on it."""
    opened = given.object_store or open_store(given.settings.object_store)
    random = given.new_random()
    store = StoreService(services, opened, log=lambda: live.log, random=random)
    services.controller.add(store)
    return store, Tiering(services, store, random=random)
