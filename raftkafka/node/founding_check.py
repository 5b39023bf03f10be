"""Consults and writes the marks of a node's process, around its start (`founding.py` has the rule)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from raftkafka.node.founding import marks_in_folder, may_have_lost_data, objection_of, refuse_if_alone, with_objection
from raftkafka.node.lifecycle import Node
from raftkafka.ports.disk import Disk
from raftkafka.ports.object_store import ObjectStore
from raftkafka.settings.validate import validate
from raftkafka.settings.values import Settings

if TYPE_CHECKING:
    from raftkafka.node.store_mark import StoreMark


class FoundingCheck:
    """It opens the object store by itself, because the node's own exists only once the directories are in use."""

    def __init__(self, settings: Settings, disk: Disk) -> None:
        self._settings = settings
        self._disk = disk
        self._store: ObjectStore | None = None
        self._in_store: StoreMark | None = None

    async def settings_for_start(self) -> Settings:
        """The settings, with the objection of a mark. Raises ConfigurationError and StartupError."""
        settings = self._settings
        validate(settings)
        if settings.object_store.is_enabled:
            from raftkafka.node.parts.tiering import open_store
            from raftkafka.node.store_mark import StoreMark

            self._store = open_store(settings.object_store)
            self._in_store = StoreMark(settings, self._store)
        if not may_have_lost_data(settings, self._disk):
            return settings
        objection = objection_of(settings, marks_in_folder(settings))
        if not objection and self._in_store is not None:
            objection = await self._in_store.objection()
            if self._in_store.is_in_doubt:
                return with_objection(settings, objection)
        refuse_if_alone(settings, self._disk, objection)
        return with_objection(settings, objection)

    async def follow(self, node: Node) -> None:
        """Run beside the started node, until the object store has its mark."""
        parts = node.parts
        if self._in_store is None or parts.object_store is None:
            return
        owner = parts.object_store.owner
        await self._in_store.end_doubt(parts.consensus.object_to_founding, lambda: bool(parts.store.image.cluster_id))
        await parts.registration.first_lease()
        await self._in_store.write(parts.log_dirs.cluster_id, lambda: parts.store.image.claim, lambda: owner.has_moved)
        self.close()

    def close(self) -> None:
        store, self._store = self._store, None
        if store is not None:
            store.close()
