"""Builds tiered storage on the store of `object.store.url`. Layer 5. A node imports this module only if that is set."""

from __future__ import annotations

from pathlib import Path

from raftkafka.adapters.stores.directory import DirectoryStore
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.requests.services import Services
from raftkafka.broker.tiering.tiering import Tiering
from raftkafka.model.settings.values import ObjectStoreSettings
from raftkafka.node.parts.given import Given
from raftkafka.ports.object_store import ObjectStore


def open_store(settings: ObjectStoreSettings) -> ObjectStore:
    return DirectoryStore(Path(settings.url.removeprefix("file://")))


def build_tiering(given: Given, services: Services, live: LiveSettings) -> Tiering:
    store = given.object_store or open_store(given.settings.object_store)
    return Tiering(services, store, log=lambda: live.log, random=given.new_random())
