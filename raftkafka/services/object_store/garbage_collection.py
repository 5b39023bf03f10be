"""Deletes the objects that nothing refers to. It is the only code that deletes records from the store.

Runs on the controller. Garbage collection has two steps, with the grace period `object.store.delete.delay.ms` between
them, so that readers with older metadata can finish:
1. A *scan* lists the cluster's objects, and writes the names of the garbage among them into a *garbage list*. That is an
   object too, with the time in its name, so a new controller continues the work.
2. Once a garbage list is older than the grace period, its objects are judged again and deleted. The event loop's clock
   measures that, because a wall clock may jump. The time in the name only shortens the wait of a new controller.

Invariants: an object is deleted only if it was garbage at the scan and is garbage still (O9), and only directly after the
cluster has proved that it owns the objects (O10). `garbage_finder.py` decides what is garbage. An object that the
store refuses to delete holds up no other. Its garbage list stays, so every run tries it again and reports it.

The objects of a failed upload stay until that partition's next upload has been committed.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable
from itertools import pairwise
from random import Random
from typing import Final, NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.ports.clock import Clock
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.object_store.garbage_finder import GarbageFinder, Kept
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.ownership import Owner
from raftkafka.services.object_store.steady_clock import SteadyClock
from raftkafka.storage.tier import formats, names

SCANS: Final = 4
"""The scans in one grace period."""
INHERITED_WAIT_MS: Final = 6 * 3_600_000
"""A garbage list of another process waits at least this long here, or the grace period if that is shorter. Either clock
may be wrong. It is less than a day, so that a cluster that restarts every day deletes its garbage."""
GAP_COUNTED_MS: Final = 3_600_000
"""Each later list shortens that wait by the time since the list before, up to this. Every process lists the garbage again,
so controllers that restart often delete it too. One jump of a clock makes only one gap longer."""
NAMES_MAX: Final = 5_000
"""A garbage list is written as soon as it has so many names."""
LISTS_REMEMBERED: Final = 20
"""The objects in so many recent garbage lists are not listed again while they wait."""
DELETE_NAMES: Final = 750
"""The objects of one call of the store. Each call counts as progress, so it must not take long."""
REFUSED_REMEMBERED: Final = 100_000
"""A run remembers about so many objects of failed deletions. Its scan lists any others again."""


class _WrittenList(NamedTuple):
    """A garbage list that this node has written."""

    written_ms: int
    names: set[str]


class _Refusals:
    """The deletions that have failed in one run."""

    def __init__(self) -> None:
        self.first_error: str | None = None
        self.names: set[str] = set()
        """The objects of the failed calls. A garbage list still has them, so the scan leaves them out."""

    def add(self, failed_names: list[str], error: StoreError) -> None:
        self.first_error = self.first_error or str(error)
        if len(self.names) < REFUSED_REMEMBERED:
            self.names.update(failed_names)


class GarbageCollector:
    """The garbage collection of one cluster's objects, for tiered topics and for the backup."""

    def __init__(
        self, *, objects: Objects, owner: Owner, metadata: MetadataStore, clock: Clock, random: Random, grace_ms: int
    ) -> None:
        self._objects = objects
        self._owner = owner
        self._metadata = metadata
        self._clock = SteadyClock(clock)
        self._random = random
        self._grace_ms = grace_ms
        self._scanned_ms: int | None = None
        """When the run with this node's last scan began."""
        self._written: deque[_WrittenList] = deque(maxlen=LISTS_REMEMBERED)
        self._due_ms: dict[str, int] = {}
        """When the grace period of each known garbage list ends, by `SteadyClock.elapsed_ms`."""
        self.ask_backup: Callable[[], Awaitable[Kept]] | None = None
        """The backup sets this function, which tells what it needs. The function raises while that is unknown."""
        self.deleted = 0
        """The number of objects that this node has deleted since its start."""

    async def run(self, is_active: Callable[[], bool]) -> None:
        """Delete the objects of the garbage lists that are due, and scan if that is due.

        A scan ends early once `is_active` returns False.

        Raises:
            StoreError: the store has failed, or the cluster is not the owner. A refused deletion, or a missing or
                damaged manifest, is raised only at the end, so that it holds up no other object.
            ApiError: this node is no longer the controller, or Raft has no majority.
        """
        prefix = self._objects.prefix()
        now_ms = self._clock.now_ms()
        finder = GarbageFinder(self._objects, self._metadata, self._kept_by_backup)
        refusals = _Refusals()
        for list_name in await self._due_lists(prefix):
            await self._delete_listed(finder, list_name, refusals)
        if self._is_scan_due(now_ms):
            await self._scan(finder, prefix, is_active, refusals)
            self._scanned_ms = now_ms
        if finder.unreadable is not None:
            raise BadObjectError(finder.unreadable)
        if refusals.first_error is not None:
            raise StoreError(
                f"an unused object stays until the object store allows its deletion: {refusals.first_error}"
            )

    async def _kept_by_backup(self) -> Kept | None:
        if self.ask_backup is None:
            return None
        return await self.ask_backup()

    # Step 1: the scan

    def _is_scan_due(self, now_ms: int) -> bool:
        if self._scanned_ms is None:
            return True
        # A clock that has jumped back must not put off the next scan.
        return abs(now_ms - self._scanned_ms) >= self._grace_ms // SCANS

    async def _scan(
        self, finder: GarbageFinder, prefix: str, is_active: Callable[[], bool], refusals: _Refusals
    ) -> None:
        """List all objects of the cluster, and write the garbage among them into garbage lists."""
        self._forget_old_lists()
        garbage: list[str] = []
        for directory in await finder.directories(prefix):
            async for page in self._objects.store.list(directory):
                if not is_active():
                    return
                unlisted = [name for name in page if name not in refusals.names and not self._is_listed(name)]
                garbage += await finder.garbage_among(unlisted)
                runner.progressed()
                if len(garbage) >= NAMES_MAX:
                    await self._write_list(finder, prefix, garbage)
                    garbage = []
        if garbage:
            await self._write_list(finder, prefix, garbage)

    def _forget_old_lists(self) -> None:
        """The objects of a list should be gone well after its grace period. Those that are still there are listed again."""
        now_ms = self._clock.now_ms()
        recent = [each for each in self._written if 0 <= now_ms - each.written_ms < self._grace_ms * 3 // 2]
        self._written = deque(recent, maxlen=LISTS_REMEMBERED)

    def _is_listed(self, name: str) -> bool:
        return any(name in each.names for each in self._written)

    async def _write_list(self, finder: GarbageFinder, prefix: str, candidates: list[str]) -> None:
        # Outdated metadata takes a new topic for a deleted one. After a renewal it is current, so the candidates are
        # judged again, and the grace period starts from then.
        await self._owner.renew()
        garbage = await finder.garbage_among(candidates)
        if not garbage:
            return
        name = names.new_garbage_list(prefix, self._clock.now_ms(), self._random.getrandbits)
        await self._objects.put(name, formats.seal(name, garbage))
        self._due_ms[name] = self._clock.elapsed_ms() + self._grace_ms
        self._written.append(_WrittenList(written_ms=self._clock.now_ms(), names=set(garbage)))

    # Step 2: the deletion

    async def _due_lists(self, prefix: str) -> list[str]:
        """The names of the garbage lists whose grace period is over."""
        written_ms: dict[str, int] = {}
        async for page in self._objects.store.list(f"{prefix}/{names.GARBAGE}"):
            for name in page:
                time_ms = names.time_of_garbage_list(name)
                if time_ms is not None:
                    written_ms[name] = time_ms
            runner.progressed()

        now_ms = self._clock.now_ms()
        elapsed_ms = self._clock.elapsed_ms()
        waited_ms = _waited_ms([each for each in written_ms.values() if each <= now_ms])
        due_ms: dict[str, int] = {}
        for name, time_ms in written_ms.items():
            wait_ms = self._wait_of_inherited_ms(age_ms=now_ms - time_ms, waited_ms=waited_ms.get(time_ms, 0))
            due_ms[name] = self._due_ms.get(name, elapsed_ms + wait_ms)
        self._due_ms = due_ms
        return [name for name, each in due_ms.items() if each <= elapsed_ms]

    def _wait_of_inherited_ms(self, *, age_ms: int, waited_ms: int) -> int:
        return min(self._grace_ms, max(self._grace_ms - age_ms, INHERITED_WAIT_MS - waited_ms))

    async def _delete_listed(self, finder: GarbageFinder, list_name: str, refusals: _Refusals) -> None:
        """Delete the objects of a garbage list that are still garbage, and then the list, unless one of them stays."""
        try:
            listed: list[str] = await self._objects.get(list_name, formats.unseal)
        except BadObjectError:
            listed = []  # A later scan finds its objects again.
        garbage = await finder.garbage_among(listed)
        await self._owner.renew()
        # Manifests go first, so that only one which the store refuses to delete is left without its remote segments.
        manifests = [name for name in garbage if name.endswith(names.MANIFEST)]
        others = [name for name in garbage if not name.endswith(names.MANIFEST)]
        are_manifests_gone = await self._delete(manifests, refusals)
        are_others_gone = await self._delete(others, refusals)
        if are_manifests_gone and are_others_gone and await self._delete([list_name], refusals):
            self.deleted += len(garbage)

    async def _delete(self, garbage: list[str], refusals: _Refusals) -> bool:
        """Try to delete each object. True if all are gone."""
        are_gone = True
        for first in range(0, len(garbage), DELETE_NAMES):
            some = garbage[first : first + DELETE_NAMES]
            try:
                await self._objects.store.delete(some)
            except StoreError as error:
                are_gone = False
                refusals.add(some, error)
                # This ends the run if the whole store is down. The failure may also have outlasted the last proof (O10).
                await self._owner.renew()
            runner.progressed()
        return are_gone


def _waited_ms(times_ms: list[int]) -> dict[int, int]:
    """For the time of each garbage list but the last, the wait that the later lists confirm."""
    waited_ms: dict[int, int] = {}
    total_ms = 0
    for later_ms, earlier_ms in pairwise(sorted(times_ms, reverse=True)):
        total_ms += min(later_ms - earlier_ms, GAP_COUNTED_MS)
        waited_ms[earlier_ms] = total_ms
    return waited_ms
