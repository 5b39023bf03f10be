"""Reads the committed batches of a log by Kafka's rules, without the broker's code."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from struct import unpack_from
from typing import NamedTuple

from raftkafka.model.api.links import MirrorState
from tests.simulation.links.history import Batch, Line, LinkHistory, Place


class Commit(NamedTuple):
    """A group's offset, which was written at `written_at` and replicated at `at`."""

    written_at: float
    at: float
    group: str
    place: Place
    offset: int
    is_start: bool = False
    """The coordinator has written it for an added partition. Clients get the earliest offset instead."""


def records_of(batches: Iterable[Batch]) -> dict[int, bytes | None]:
    return {offset: value for batch in batches for offset, _, value in batch.records}


def decided(batches: Iterable[Batch]) -> tuple[list[Batch], list[Batch]]:
    """The batches that `read_committed` returns in the end, and those of transactions that have no marker."""
    visible: list[Batch] = []
    undecided: dict[int, list[Batch]] = defaultdict(list)
    for batch in batches:
        if batch.commits is not None:
            ended = undecided.pop(batch.producer_id, [])
            visible += ended if batch.commits else []
        elif batch.records:
            (undecided[batch.producer_id] if batch.is_transactional else visible).append(batch)
    return sorted(visible, key=lambda each: each.base_offset), [each for some in undecided.values() for each in some]


def superseded(batches: list[Batch]) -> set[int]:
    """The offsets that compaction may remove: aborted records, and those whose key has a later visible record."""
    visible, undecided = decided(batches)
    latest = {key: offset for batch in visible for offset, key, _ in batch.records}
    return set(records_of(batches)) - set(latest.values()) - set(records_of(undecided))


def copied(line: Line) -> list[Batch]:
    """The batches that the target wrote before the topic was promoted."""
    return [each for each in line.batches if each.state is not MirrorState.PROMOTED]


def has_diverged(history: LinkHistory, place: Place) -> bool:
    """Whether the target has copied a record that the source's current log has never had at that offset."""
    there = records_of(history.source[place][-1].batches)
    return any(there.get(offset) != value for offset, value in records_of(copied(history.target[place][0])).items())


def commits_of(line: Line) -> Iterator[Commit]:
    """The visible offsets in a log of `__consumer_offsets`, in order."""
    times = {batch.base_offset: at for batch, at in zip(line.batches, line.times, strict=True)}
    for batch in decided(line.batches)[0]:
        for _, key, value in batch.records:
            if key is not None and value is not None and unpack_from(">h", key)[0] <= 1:
                group, at = _string(key, 2)
                topic, at = _string(key, at)
                place = topic, unpack_from(">i", key, at)[0]
                offset, is_start = unpack_from(">q", value, 2)[0], (value[-13:-11], value[-7]) == (b"\x7e\x05", 1)
                yield Commit(batch.at, times[batch.base_offset], group, place, offset, is_start)


def _string(raw: bytes, at: int) -> tuple[str, int]:
    end = at + 2 + unpack_from(">h", raw, at)[0]
    return raw[at + 2 : end].decode(), end
