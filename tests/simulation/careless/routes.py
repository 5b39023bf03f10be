"""The ways to the records in a store. They are read from the objects, with the node's code only to decode them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from raftkafka.storage.backup import names
from raftkafka.storage.tier import formats
from raftkafka.storage.tier import names as tier_names
from tests.simulation.backup.copies import Reading
from tests.simulation.backup.truth import Mark, mark_of
from tests.simulation.tiers.lines import batches_in


class Route(NamedTuple):
    """Some records, and the objects that a reader needs to get at them."""

    marks: frozenset[Mark]
    needs: frozenset[str]


@lru_cache(maxsize=1_024)
def marks_in(content: bytes) -> tuple[Mark, ...]:
    return tuple(map(mark_of, batches_in(content)))


def marks_between(content: bytes, start: int, end: int) -> frozenset[Mark]:
    """Each batch of this scenario has one record."""
    return frozenset([each for each in marks_in(content) if start <= each[0] < end])


class Routes:
    """`written` has every object that was ever written to any store."""

    def __init__(self) -> None:
        self.written: dict[str, bytes] = {}
        self._readings: dict[str, Reading] = {}
        self._known: dict[object, list[Route]] = {}

    def reading(self, point: str) -> Reading:
        if point not in self._readings:
            self._readings[point] = Reading(self.written, point)
        return self._readings[point]

    def offered(self, objects: Mapping[str, bytes], prefix: str) -> list[str]:
        """The restore points of a store that its newest one keeps. No command reaches the others."""
        newest = max([each for each in objects if each.startswith(f"{names.POINTS}/{prefix}/")], default=None)
        return [] if newest is None else [each for each in self.reading(newest).kept if each in objects]

    def of_point(self, name: str) -> list[Route]:
        if name not in self._known:
            self._known[name] = list(self._walk_point(name))
        return self._known[name]

    def of_manifest(self, directory: str, name: str, start: int, end: int) -> list[Route]:
        key = directory, name, start, end
        if key not in self._known:
            self._known[key] = list(self._walk_manifest(*key)) if name else []
        return self._known[key]

    def _walk_point(self, name: str) -> Iterator[Route]:
        point, prefix = self.reading(name).point, name.split("/")[1]
        own = frozenset([name, *[names.name_of(prefix, each, names.LEDGER) for each in point.ledger.parts]])
        for key, trail in point.trails.items():
            directory = tier_names.directory_of(prefix, key)
            for route in self.of_manifest(directory, trail.head.manifest, trail.start, trail.end):
                yield Route(route.marks, route.needs | own)
            for extent in trail.extents():
                if extent.size:
                    holder = names.name_of(prefix, extent.object_id)
                    content = self.written[holder][extent.position : extent.position + extent.size]
                    yield Route(marks_between(content, trail.start, trail.end), own | {holder})

    def _walk_manifest(self, directory: str, name: str, start: int, end: int) -> Iterator[Route]:
        listing = f"{directory}/{name}"
        for entry in formats.decode_manifest(name, self.written[listing]).entries:
            first, last = max(start, entry.start), min(end, entry.end)
            if first >= last:
                continue
            if entry.is_page:
                for route in self.of_manifest(directory, entry.name, first, last):
                    yield Route(route.marks, route.needs | {listing})
                continue
            index = f"{directory}/{entry.name}"
            blocks = formats.decode_index(entry.name, self.written[index]).blocks
            for part in dict.fromkeys([each.part for each in blocks]):
                holder = tier_names.part_name(tier_names.stem_of(index), part)
                yield Route(marks_between(self.written[holder], first, last), frozenset([listing, index, holder]))
