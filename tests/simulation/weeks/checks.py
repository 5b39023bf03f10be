"""The checks of the scenario, as pure functions. Each yields a rule and a sentence for every violation."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from raftkafka.record.header import HEADER_BYTES, BatchHeader
from raftkafka.record.iterate import Record
from tests.simulation.weeks.calendar import WEEK_MS
from tests.simulation.weeks.model import EXPIRY_MS, Kept, Model

VALUES: Final = "last values"
RECORDS: Final = "records"
HANGING: Final = "hanging"
COORDINATORS: Final = "coordinators"
OLD_OFFSETS: Final = "old offsets"
SHARES: Final = "shares"
EMPTY_MARKERS: Final = "empty markers"
LEFTOVERS: Final = "leftovers"
GROWTH: Final = "growth"
BACKUP: Final = "backup"

SLACK_BYTES: Final = 2 * HEADER_BYTES
"""A new leader epoch costs an empty batch. One such batch a week is more than this."""

Findings = Iterator[tuple[str, str]]


class Batch(NamedTuple):
    header: BatchHeader
    records: Sequence[Record]


def records_in(batches: Iterable[Batch]) -> list[Record]:
    return [record for each in batches if not each.header.is_control for record in each.records]


def last_values(batches: Iterable[Batch]) -> dict[Any, bytes]:
    last = {each.key: each.value for each in records_in(batches)}
    return {key: value for key, value in last.items() if value is not None}


def same_values(read: Mapping[Any, bytes], expected: Mapping[Any, bytes]) -> Findings:
    for key in sorted(read.keys() | expected.keys()):
        if read.get(key) != expected.get(key):
            yield VALUES, f"the key {key!r} has {read.get(key)!r:.40} instead of {expected.get(key)!r:.40}"


def compacted_log(committed: Sequence[Batch], model: Model) -> Findings:
    """`committed` is what a `read_committed` reader has got."""
    for record in records_in(committed):
        if record.value in model.aborted:
            yield VALUES, f"the aborted record at offset {record.offset} is served"
    yield from same_values(last_values(committed), model.last_values())


def retained_log(committed: Sequence[Batch], start: int, model: Model, topic: str, now_ms: int) -> Findings:
    """The reader gets exactly the committed records from `start` on, and retention has deleted none early."""
    read = {(each.offset, each.value) for each in records_in(committed) if each.offset >= start}
    expected = {(each.offset, each.value) for each in model.committed[topic] if each.offset >= start}
    expected |= {(each.offset, each.value) for each in model.retained(topic, now_ms)}
    if missing := expected - read:
        yield RECORDS, f"the committed offsets {sorted(offset for offset, _ in missing)} are missing"
    if extra := read - expected:
        yield RECORDS, f"the offsets {sorted(offset for offset, _ in extra)} are served, but were not committed"


def whole_markers(batches: Iterable[Batch]) -> Findings:
    for header, _ in batches:
        if header.is_control and not header.records_count:
            yield EMPTY_MARKERS, f"the control batch at offset {header.base_offset} has no record"


def answers(
    given: Mapping[Any, object], kept: dict[Any, Kept], now_ms: int, outdated: Iterable[object] = ()
) -> Findings:
    """Compare a coordinator's answers with the model. What has expired leaves `kept`, so it must not come back."""
    for key in sorted(given.keys() | kept.keys()):
        value, expected = given.get(key), kept[key].value if key in kept else None
        if value is None and now_ms - kept[key].time_ms >= EXPIRY_MS:
            del kept[key]
        elif value != expected:
            yield OLD_OFFSETS if value in outdated else COORDINATORS, f"{key} has {value} instead of {expected}"


def delivered_once(delivered: set[int], accepted: set[int]) -> Findings:
    if again := delivered & accepted:
        yield SHARES, f"the accepted offsets {sorted(again)} are delivered again"


def expired(kept: Mapping[Any, Kept], before_ms: int) -> Findings:
    """`kept` has what the coordinators still report."""
    for key, each in kept.items():
        if each.time_ms < before_ms:
            yield LEFTOVERS, f"{key} does not expire"


def cleaned_log(batches: Sequence[Batch], committed: Sequence[Batch], before_ms: int) -> Findings:
    """Of the batches from before a time, only those with a last value stay, and the markers of their transactions.

    As in Kafka, an empty batch may end the cleaned range, which lies later. A leader epoch keeps its first batch, and a
    producer that is still active its last batch and its last marker.
    """
    newest = {each.key: each for each in records_in(committed)}
    live = {each.offset for each in newest.values() if each.value is not None}
    active = {header.producer_id for header, _ in batches if header.max_timestamp >= before_ms} - {-1}
    last = {(header.producer_id, header.is_control): header for header, _ in batches if header.producer_id in active}
    awaiting_marker, epoch = set[int](), -1
    for header, records in batches:
        is_needed = header.partition_leader_epoch != epoch or header in last.values()
        epoch = header.partition_leader_epoch
        if header.is_control:
            is_needed = is_needed or header.producer_id in awaiting_marker
            awaiting_marker.discard(header.producer_id)
        else:
            is_needed = (is_needed and not records) or any(each.offset in live for each in records)
            if header.is_transactional:
                awaiting_marker.add(header.producer_id)
        if not is_needed and header.max_timestamp < before_ms:
            kind = "marker" if header.is_control else f"batch of {len(records)} records"
            yield LEFTOVERS, f"a {kind} of producer {header.producer_id} stays at offset {header.base_offset}"


def trimmed_log(batches: Sequence[Batch], retained_ms: int) -> Findings:
    """A segment spans a week. It may take another to leave all tiers and replicas."""
    if batches and batches[0].header.max_timestamp < retained_ms - 2 * WEEK_MS:
        yield LEFTOVERS, f"retention leaves the batch at offset {batches[0].header.base_offset}"


def level(sizes: Sequence[Mapping[str, int]]) -> Findings:
    """`sizes` are bytes, measured once a week under the same load. They swing, so growth means higher lows and higher peaks."""
    for name in sizes[-1]:
        series = [each.get(name, 0) for each in sizes]
        if all(bound(series[-3:]) > bound(series[-6:-3]) + SLACK_BYTES for bound in (min, max)):
            yield GROWTH, f"{name} keeps growing: {series}"


def renewed_store(before: Iterable[str], after: Iterable[str]) -> Findings:
    """Within the steady weeks, retention, merges and garbage collection replace every object that has records."""
    for name in sorted({*before} & {*after}):
        if not name.endswith("/owner"):
            yield LEFTOVERS, f"the object {name} stays"
