"""Looks for a node's mark in the object store before the node may found a cluster, and writes it afterwards.

A node imports this module only if it uses a store. Invariants: a node whose only possible mark is in a store that does not
answer founds no cluster until it answers; and a node writes no mark where another cluster owns its objects.
"""

from __future__ import annotations

import asyncio
import logging
import os
from asyncio.tasks import sleep
from collections.abc import Callable
from typing import Final

from raftkafka.model.backoff import Backoff
from raftkafka.model.tiers import Claim
from raftkafka.node.cluster_marks import Mark, encode_mark, object_of_mark
from raftkafka.node.founding import marks_in_folder, objection_of
from raftkafka.ports.object_store import ObjectStore, StoreError
from raftkafka.settings.values import Settings
from raftkafka.storage.tier import names

_log = logging.getLogger("raftkafka.node")

LOOKUP_S: Final = 10.0
RETRIES: Final = Backoff(first_s=0.1, max_s=10.0)


class StoreMark:
    """One node's mark in its object store."""

    def __init__(self, settings: Settings, store: ObjectStore) -> None:
        self._settings = settings
        self._store = store
        self._name = object_of_mark(settings)
        self.is_in_doubt = False
        """Whether the last objection is only that the store has not answered."""

    async def objection(self) -> str:
        """Why the node, if it has no data, must found no cluster now. Empty if it may."""
        self.is_in_doubt = False
        try:
            found = await asyncio.wait_for(self._store.get_versioned(self._name), LOOKUP_S)
        except (StoreError, TimeoutError) as error:
            if not self._needs_answer():
                return ""
            self.is_in_doubt = True
            return (
                f"node {self._settings.node_id} has no data, and founds no cluster until its object store tells whether "
                f"it has had one: {str(error) or 'no answer in time'}"
            )
        if found is None:
            return ""
        return objection_of(self._settings, [Mark.decode(found.content, self._store.describe(self._name))])

    def _needs_answer(self) -> bool:
        """A folder that could have a mark, and has none, shows a first start."""
        settings, file = self._settings, self._settings.mark_file
        could_have_mark = file is not None and os.access(file.parent, os.W_OK)
        return not (could_have_mark or settings.is_disposable or settings.found_again)

    async def end_doubt(self, object_to_founding: Callable[[str], None], has_joined: Callable[[], bool]) -> None:
        """Repeat the lookup until the store answers, or the node has joined a cluster."""
        failures = 0
        while self.is_in_doubt and not has_joined():
            failures += 1
            await sleep(RETRIES.delay_s(failures))
            object_to_founding(await self.objection())

    async def write(self, cluster_id: str, claim: Callable[[], Claim], has_moved: Callable[[], bool]) -> None:
        """Write the mark as soon as that is right and possible. The node's probe reports a store that fails."""
        if self._settings.is_disposable:
            return
        failures = 0
        while True:
            try:
                if not has_moved() and await self._may_write(claim()):
                    await self._store.put(self._name, encode_mark(self._settings, cluster_id))
                    return
            except StoreError as error:
                _log.debug("cannot write %s: %s", self._store.describe(self._name), error)
            failures += 1
            await sleep(RETRIES.delay_s(failures))

    async def _may_write(self, claim: Claim) -> bool:
        if not claim.prefix:
            # A store that the cluster does not use stays untouched, unless nothing else can have the mark.
            return not marks_in_folder(self._settings)
        # The token also shows that a directory is mounted.
        found = await self._store.get_versioned(f"{claim.prefix}/{names.OWNER}")
        return found is not None and found.content.decode(errors="replace") in (claim.token, claim.previous)
