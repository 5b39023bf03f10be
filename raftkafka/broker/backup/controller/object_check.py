"""Looks now and then for objects of the newest restore point that the store has lost, before a restore needs them.

Layer 3, for one term of a controller. The check only lists the backup's own objects. It finds neither changed bytes nor losses
in tiered storage, as `rk backup verify` does. A false alarm costs an upload, and deletes nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Final

from raftkafka.broker.backup.controller.point_chain import PointChain
from raftkafka.broker.jobs import runner
from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import StoreError
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Point
from raftkafka.storage.tier.names import OWNER

SUBJECT: Final = "the check of its objects"
CHECKS: Final = 4
"""The checks in one delete delay. Garbage collection lists the store as often."""
EVERY_MIN_S: Final = 60.0
FIRST_MAX_S: Final = 600.0
"""The first check comes early, because a controller's term may be short."""


class ObjectCheck:
    """`replace` gets the prefix and the names of missing objects, and has their contents uploaded again."""

    def __init__(
        self, objects: Objects, chain: PointChain, replace: Callable[[str, Collection[str]], None], *, delay_ms: int
    ) -> None:
        self._objects = objects
        self._chain = chain
        self._replace = replace
        self._every_s = max(EVERY_MIN_S, delay_ms / 1000 / CHECKS)

    async def run(self) -> None:
        """Repeat the check until the task is cancelled. A loss is a problem until the next check."""
        await runner.pause(min(self._every_s, FIRST_MAX_S))
        await runner.repeat(self.check, every_s=self._every_s)

    async def check(self) -> None:
        point = self._chain.newest
        if point is None:
            return
        try:
            prefix = self._objects.prefix()
            unlisted = await self._unlisted(prefix, point)
            # A file system that is not mounted lists nothing either, and the claim's problem says so.
            if unlisted and await self._objects.store.get_versioned(f"{prefix}/{OWNER}") is None:
                return
        except (ApiError, StoreError):
            return  # The rounds report a store that fails, and notice sooner when it works again.

        # An object that the backup has dropped during the listing is rightly missing.
        newest = self._chain.newest
        if not unlisted or newest is None:
            return
        missing = unlisted & await in_slices(_needed_by, prefix, newest)
        if missing:
            self._replace(prefix, missing)
            cause = (
                f"the store has lost {len(missing)} of the backup's objects, such as {min(missing)}; their records are "
                "uploaded again, and rk backup verify shows which earlier restore points are damaged"
            )
            runner.failed(cause, grace_s=0.0)

    async def _unlisted(self, prefix: str, point: Point) -> set[str]:
        unlisted = await in_slices(_needed_by, prefix, point)
        async for page in self._objects.store.list(f"{prefix}/{names.BACKUP}"):
            unlisted.difference_update(page)
            await runner.pause(0)
        return unlisted


def _needed_by(prefix: str, point: Point) -> set[str]:
    """The names of the objects with a restore point's ledger and extents. May pause."""
    needed = {names.name_of(prefix, part, names.LEDGER) for part in point.ledger.parts}
    for trail in sliced(point.trails.values()):
        needed.update(names.name_of(prefix, extent.object_id) for extent in trail.extents() if extent.size)
    return needed
