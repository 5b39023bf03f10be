"""What a point or a restored cluster holds. A point is read from the objects, with the node's code only to decode them."""

from __future__ import annotations

import struct
from collections.abc import Container, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.iterate import Record, decode_records
from raftkafka.record.markers import read_marker
from raftkafka.storage.backup import names, points
from raftkafka.storage.backup.points import Point
from raftkafka.storage.backup.trail import Trail
from raftkafka.storage.tier import formats
from raftkafka.storage.tier import names as tier_names
from tests.simulation.tiers.lines import Batch, batches_in

Positions = dict[tuple[str, str, int], int]
"""Committed offsets by group, topic and partition."""


@lru_cache(maxsize=4_096)
def records_of(raw: bytes) -> Sequence[Record]:
    return decode_records(raw, 0)


@lru_cache(maxsize=1_024)
def _batches(content: bytes) -> Sequence[Batch]:
    return list(batches_in(content))


class Copy(NamedTuple):
    """One log. A transaction that is open at its end counts as committed if its producer is among the `committing`."""

    start: int
    end: int
    batches: Sequence[Batch]
    committing: Container[int] = ()

    def committed(self) -> list[Batch]:
        """The batches that a consumer with `read_committed` gets."""
        outcomes, found = dict[int, bool](), []
        for each in reversed(self.batches):
            header, producer_id = each.header, each.header.producer_id
            if header.is_control:
                if (marker := read_marker(each.raw)) is not None:
                    outcomes[producer_id] = marker.commits
            elif not header.is_transactional or outcomes.get(producer_id, producer_id in self.committing):
                found.append(each)
        return found[::-1]

    def records(self) -> list[Record]:
        return [it for each in self.committed() for it in records_of(each.raw) if it.offset >= self.start]

    def table(self) -> dict[bytes, bytes]:
        """The last value of each key that is not deleted."""
        last = {each.key: each.value for each in self.records()}
        return {key: value for key, value in last.items() if value is not None}


def positions_in(offsets: Copy) -> Positions:
    """From the records of `__consumer_offsets`, in Kafka's format."""
    found = {}
    for key, value in offsets.table().items():
        if key[:2] == b"\0\1":
            at = 4 + int.from_bytes(key[2:4])
            place = key[4:at].decode(), key[at + 2 : -4].decode(), int.from_bytes(key[-4:])
            found[place] = struct.unpack_from(">q", value, 2)[0]
    return found


class Reading:
    """Reads one point. `needs` has the names of all its objects. Raises KeyError for one that was never written."""

    def __init__(self, objects: Mapping[str, bytes], name: str) -> None:
        self._objects, self.name, self.needs = objects, name, set[str]()
        self._prefix = name.split("/")[1]
        point, own = points.decode(name, self._get(name))
        parts = [names.name_of(self._prefix, each, names.LEDGER) for each in point.ledger.parts]
        ledger = b"".join([formats.unseal(each, self._get(each)) for each in parts])
        base = points.decode_trails(ledger, {}) if parts else {}
        self.point: Point = point._replace(trails=points.decode_trails(own, base))
        self.kept = [each.name(self._prefix) for each in point.kept]
        self.copies = {key: self._copy(key, trail) for key, trail in self.point.trails.items()}

    def copy_of(self, topic: str, index: int = 0) -> Copy:
        return self.copies.get(TopicIdPartition(self.point.image.topic_ids.get(topic), index), Copy(0, 0, []))

    def _get(self, name: str) -> bytes:
        self.needs.add(name)
        return self._objects[name]

    def _copy(self, key: TopicIdPartition, trail: Trail) -> Copy:
        batches, end = list[Batch](), max(trail.start, trail.head.end)
        if trail.head.manifest and trail.start < min(trail.head.end, trail.end):
            batches += self._tiered(tier_names.directory_of(self._prefix, key), trail.head.manifest, trail)
        for each in trail.extents():
            content = self._get(names.name_of(self._prefix, (each.generation, each.token))) if each.size else b""
            found = _batches(content[each.position : each.position + each.size])
            batches += [it for it in found if it.end > end]
            end = each.end
        end = min(end, trail.end)
        # After an unclean election, a batch of the tier can span the end. A restore takes all of it.
        batches = [each for each in batches if trail.start < each.end and each.start < end]
        end = max([end, *[each.end for each in batches[-1:]]])
        return Copy(trail.start, end, batches, self.point.committing if trail.is_whole else ())

    def _tiered(self, directory: str, name: str, trail: Trail) -> Iterator[Batch]:
        for entry in formats.decode_manifest(name, self._get(f"{directory}/{name}")).entries:
            if entry.end <= trail.start or entry.start >= trail.end:
                continue
            if entry.is_page:
                yield from self._tiered(directory, entry.name, trail)
                continue
            index = formats.decode_index(entry.name, self._get(f"{directory}/{entry.name}"))
            for part in dict.fromkeys([each.part for each in index.blocks]):
                found = _batches(self._get(f"{directory}/{tier_names.stem_of(entry.name)}.{part}"))
                yield from [each for each in found if each.end > entry.start]
