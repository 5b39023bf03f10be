"""Checks each request to the store as it happens: what is kept and deleted (O9), by which cluster (O10), and how often (O12)."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable, Sequence
from contextvars import ContextVar
from typing import Final

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.ports.object_store import Content
from raftkafka.storage.backup import names
from tests.simulation.backup.copies import Reading
from tests.simulation.tiers.store import SimStore
from tests.simulation.tiers.watch import Watch

STEP: Final[ContextVar[dict[str, int] | None]] = ContextVar("step", default=None)
"""The sizes of the objects for one request of the controller to a leader."""


def is_task(kind: TaskKind) -> bool:
    return (task := asyncio.current_task()) is not None and task.get_name() == kind


class Audit:
    """`points` has all that were ever written. The newest ones say which are `kept`."""

    def __init__(self, watch: Watch, actions: Counter[str], *, on_point: Callable[[names.PointId], None]) -> None:
        self._on_point = on_point
        self.watch, self.bucket, self.actions, self.fail = watch, watch.bucket, actions, watch.fail
        self.points: dict[str, Reading] = {}
        self.kept: list[str] = []
        self.needed: set[str] = set()
        self.writers: set[object] = set()
        """The tasks that have put a point."""
        self._contents: dict[str, bytes] = {}
        self._newest: list[Reading] = []
        self._released_at: dict[str, float] = {}
        self._on_write, self._on_delete = self.bucket.on_write, self.bucket.on_delete
        self.bucket.on_write, self.bucket.on_delete = self._written, self._deleted

    def is_sources(self, name: str) -> bool:
        return self.watch.image.claim.prefix in name.split("/")[:2]

    def _written(self, host: str, name: str, content: bytes) -> None:
        if not self.is_sources(name):
            return
        self._on_write(host, name, content)
        if self._contents.setdefault(name, content) != content and not name.endswith("/owner"):
            self.fail("O1", f"{host} writes {name} again, with other bytes")
        self.actions["ledger parts"] += name.endswith(names.LEDGER)
        if names.parse_point(name) is not None and name not in self.points:
            try:
                self._add(Reading(self._contents, name))
            except KeyError as error:
                self.fail("O9", f"{name} refers to {error}, which was not written before")

    def _add(self, reading: Reading) -> None:
        """Of several points with one number, the next one may continue any. A late one with a lower number does not count."""
        self.points[reading.name], number = reading, reading.point.id.number
        self._on_point(reading.point.id)
        self.actions["complete points" if reading.point.id.is_complete else "partial points"] += 1
        for key, copy in reading.copies.items():
            if key in self.watch.lines and copy.start > self.watch.deletable(key):
                self.fail("O11", f"{reading.name} lacks the records of {self.watch.lines[key].name} below {copy.start}")
        if self._newest and number <= self._newest[0].point.id.number:
            self.actions["points that lose a race"] += 1
            if number < self._newest[0].point.id.number:
                return
        self._newest = [*[each for each in self._newest if each.point.id.number == number], reading]
        before, needed = self.kept, self.needed
        self.kept = [each for each in reading.kept if all(each in it.kept for it in self._newest)]
        self.needed = set().union(*[self.points[each].needs for each in self.kept])
        self._released_at |= dict.fromkeys(needed - self.needed, self.watch.world.loop.now)
        self.watch.world.tell(f"== {reading.name} keeps {[each.number for each in reading.point.kept]}")
        if lost := sorted(self.needed - self.bucket.objects.keys() - {reading.name}):
            self.fail("O9", f"{reading.name} keeps a point that needs {lost[0]}, which is deleted")
        if any(it.endswith(".point") for it in before) and not any(it.endswith(".point") for it in reading.kept):
            self.fail("O9", f"{reading.name} keeps no complete point")
        self.actions["points thinned out"] += any(each > reading.kept[0] for each in set(before) - set(reading.kept))

    def _deleted(self, name: str) -> None:
        if not self.is_sources(name):
            return
        self._on_delete(name)
        unused_s = self.watch.world.loop.now - self._released_at.get(name, 0.0)
        if name in self.needed:
            self.fail("O9", f"{name} is deleted, although a kept point needs it")
        elif unused_s < self.watch.grace_s - 0.002 and self.watch.trusts_clocks:
            self.fail("O9", f"{name} is deleted {unused_s:.3f} s after the last point that needs it was dropped")
        self.actions["objects of the backup deleted"] += names.parse_object(name) is not None

    def garbage(self) -> set[str]:
        own = [each for each in self.bucket.objects if names.parse_object(each) or names.parse_point(each)]
        return {*own, *self.watch.garbage()} - self.needed


class AuditedStore(SimStore):
    """A host's client. Only the hosts of the source may change what is under its prefix, and not for a restore."""

    def __init__(self, audit: Audit, host: str, *, is_owner: bool) -> None:
        super().__init__(audit.bucket, host)
        self._audit, self._is_owner = audit, is_owner

    def _check_change(self, changed: Sequence[str]) -> None:
        for name in filter(self._audit.is_sources, changed):
            if not self._is_owner or is_task(TaskKind.RESTORE):
                self._audit.fail("O10", f"{self._host} changes {name}")

    async def put(self, name: str, content: Content) -> None:
        self._check_change([name])
        if (step := STEP.get()) is not None:
            step[name] = len(content)
        if names.parse_point(name) is not None:
            self._audit.writers.add(asyncio.current_task())
        await super().put(name, content)

    async def swap(self, name: str, content: bytes, version: object) -> bool:
        self._check_change([name])
        return await super().swap(name, content, version)

    async def delete(self, names: Sequence[str]) -> None:
        self._check_change(names)
        await super().delete(names)

    async def get(self, name: str, span: range | None = None) -> Content:
        """A controller that can read no point at all begins a new backup, so it finds at least the oldest one."""
        if is_task(TaskKind.BACKUP_ROUNDS) and name in (self._audit.kept or list(self._audit.points))[:1]:
            self._bucket.hidden.discard(name)
            self._bucket.damaged.discard(name)
        return await super().get(name, span)

    def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        if STEP.get() is not None or asyncio.current_task() in self._audit.writers:
            self._audit.fail("O12", f"{self._host} lists {directory} in a round")
        return super().list(directory)
