"""Opens the object store of `object.store.url`, and builds tiered storage on it.

A node imports this module only if it uses a store.
"""

from __future__ import annotations

from functools import cache, partial
from pathlib import Path

from raftkafka._input_files import SECRETS, SETTINGS, Limit, read_bounded
from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.stores.directory import DirectoryStore
from raftkafka.adapters.system.place import place_of
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.handlers.requests.services import Services
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.text_files import text_of
from raftkafka.node.home import RecordedHome
from raftkafka.node.parts.given import Given
from raftkafka.ports.object_store import ObjectStore
from raftkafka.services.object_store.service import StoreService
from raftkafka.services.tiering.service import Tiering
from raftkafka.settings.values import ObjectStoreSettings


def build_tiering(
    given: Given, services: Services, live: LiveSettings, *, was_shut_down: bool
) -> tuple[StoreService, Tiering]:
    """The node's object store, which also becomes a service of the controller, and tiered storage on it.

    `was_shut_down` means that the node's last run ended with a graceful shutdown.
    """
    opened = given.object_store or open_store(given.settings.object_store)
    if isinstance(opened, DirectoryStore):
        opened.belong_to(lambda: services.store.image.claim)
    random = given.new_random()
    place = cache(partial(_place, given))  # A new node creates its Raft directory later.
    home = RecordedHome(given.settings, given.disk, given.raft_directory) if isinstance(given.disk, OsDisk) else None
    store = StoreService(
        services,
        opened,
        log=lambda: live.log,
        random=random,
        place=place,
        may_be_live_copy=not was_shut_down,
        home=home,
    )
    services.controller.add(store)
    return store, Tiering(services, store, random=random)


def _place(given: Given) -> str:
    """What tells this node from its copies. The Raft directory has the claim, and is locked while the node runs."""
    if not isinstance(given.disk, OsDisk):
        return ""  # A simulated disk belongs to no machine.
    return place_of(Path(given.raft_directory))


def open_store(settings: ObjectStoreSettings, authorities: str = "") -> ObjectStore:
    """The directory or the bucket that the settings name. It sends no request yet.

    `authorities` is PEM text that takes the place of `object.store.ca.file`.

    Raises:
        ConfigurationError: a file that the settings name is empty or cannot be read.
    """
    if settings.url.startswith("file:"):
        return DirectoryStore(Path(settings.url.removeprefix("file://")))
    from raftkafka.adapters.stores.bucket import BucketStore  # Only a bucket needs the library obstore.

    secret = settings.secret_key or _read_file("object.store.secret.key.file", settings.secret_key_file, SECRETS)
    authorities = authorities or _read_file("object.store.ca.file", settings.ca_file, SETTINGS)
    return BucketStore(settings, secret=secret, authorities=authorities)


def _read_file(key: str, path: Path | None, limit: Limit) -> str:
    """The text of the file that the setting `key` names, or "" if it is not set. Raises ConfigurationError."""
    if path is None:
        return ""
    try:
        text = text_of(read_bounded(path, limit)).strip()
    except ValueError as error:
        raise ConfigurationError(f"{key} {path}: {error}") from None
    except OSError as error:
        raise ConfigurationError(f"{key} {path}: cannot be read: {error.strerror}") from None
    if not text:
        # A secret that was never filled in must not select the platform's credentials.
        raise ConfigurationError(f"{key} {path}: is empty")
    return text
