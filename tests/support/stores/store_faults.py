"""Reconfigures tiered topics, and makes the downloads of the directory stores in this process hang or fail."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.stores.directory import DirectoryStore
from raftkafka.client import Admin, AlterableConfig, ConfigResource, ResourceType
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store import cache


async def configure(admin: Admin, topic: str, configs: dict[str, str]) -> None:
    changes = [AlterableConfig(name=name, value=value) for name, value in configs.items()]
    await admin.alter_configs({ConfigResource(ResourceType.TOPIC, topic): changes})


class Downloads:
    """`refused` counts those that have hung or failed."""

    def __init__(self) -> None:
        self.refused = 0
        self._fails = False
        self._under = ""
        self._flows = asyncio.Event()
        self._flows.set()

    def stop(self, how: str, under: object = "") -> None:
        """`how` is "hang" or "fail". It concerns the stores whose directory begins with `under`."""
        self._fails, self._under = how == "fail", str(under)
        self._flows.clear()

    def resume(self) -> None:
        self._flows.set()

    async def admit(self, place: str) -> None:
        if not self._flows.is_set() and self._under in place:
            self.refused += 1
            if self._fails:
                raise StoreError("the store is down")
            await self._flows.wait()


@pytest.fixture
def downloads(monkeypatch):
    found, get = Downloads(), DirectoryStore.get

    async def faulty(store, name, span=None):
        await found.admit(store.describe(name))
        return await get(store, name, span)

    monkeypatch.setattr(DirectoryStore, "get", faulty)
    monkeypatch.setattr(cache, "RETRY_S", 0.05)
    return found
