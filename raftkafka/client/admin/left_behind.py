"""Finds the records of a returned site that the promoted site lacks, in one partition.

The logs are equal up to a *cut*. The promoted log goes on with a marker for each transaction that was open there, and
then with new records. So the promoted site lacks all records from the cut on, and the earlier ones of these transactions.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import AsyncIterator
from typing import Final, NamedTuple

from raftkafka.client.admin.batches import Batches
from raftkafka.client.types import TopicPartition
from raftkafka.record.copying import is_same_batch, is_stand_in
from raftkafka.record.iterate import Record, decode_records
from raftkafka.record.markers import read_marker

LOOK_BACK_OFFSETS: Final = 1_000
"""The first step of the search for the beginning of transactions. Each further step is twice as long."""


class Cut(NamedTuple):
    """`producers` had open transactions at `offset`. None means that any producer may have had one."""

    offset: int
    producers: frozenset[int] | None = frozenset()


NOTHING_COPIED: Final = Cut(0)


class Left(NamedTuple):
    """The records of one batch. If `is_undecided`, their transaction is neither committed nor aborted."""

    records: list[Record]
    is_undecided: bool


class _Span(NamedTuple):
    """A transaction from its first batch to its marker. `commits` is None if it has no marker."""

    offsets: range
    commits: bool | None


def reported_cut(end_offset: int, aborted_transactions: int) -> Cut:
    return Cut(end_offset - aborted_transactions, None if aborted_transactions else frozenset())


async def find_cut(
    place: TopicPartition, reported: Cut, end_offset: int, *, promoted: Batches, returned: Batches
) -> Cut | None:
    """Correct a report from the promoted log, as far as that still has its batches. A report lacks the markers that an
    earlier request or leader has written. None if the logs may differ before the cut. Raises ApiError.
    """
    theirs, ours = await promoted.bounds(place), await returned.bounds(place)
    offset, producers = end_offset, set()
    while offset - 1 in theirs and (last := await promoted.at(place, offset - 1)):
        if not (last.is_control and is_stand_in(last)):
            break
        producers.add(last.producer_id)
        offset -= 1
    cut = Cut(offset, frozenset(producers)) if offset <= reported.offset else reported
    if (offset := min(cut.offset, ours.stop) - 1) in theirs and offset in ours:
        one, other = await promoted.at(place, offset), await returned.at(place, offset)
        if one and other and not is_stand_in(one):
            return cut if is_same_batch(one, other, compacts=True) else None
    return cut if cut.offset <= ours.stop else None


async def left_behind(log: Batches, place: TopicPartition, bounds: range, cut: Cut) -> AsyncIterator[Left]:
    """The records within `bounds` that the promoted site lacks, in order, except aborted ones.

    Raises:
        ApiError, CorruptionError: the log cannot be read.
    """
    start = await _start(log, place, bounds, cut)
    spans = await _spans(log, place, range(start, bounds.stop), cut.offset)
    async for header, buffer, position in log.between(place, start, bounds.stop):
        if header.is_control or not header.records_count:
            continue
        own = spans[header.producer_id] if header.is_transactional else None
        while own and own[0].offsets.stop <= header.base_offset:
            own.popleft()
        span = own[0] if own and header.base_offset in own[0].offsets else None
        if header.next_offset > cut.offset if span is None else span.commits is not False:
            records = [each for each in decode_records(buffer, position) if each.offset >= bounds.start]
            yield Left(records, span is not None and span.commits is None)


async def _start(log: Batches, place: TopicPartition, bounds: range, cut: Cut) -> int:
    """An offset that is not after the first batch of any transaction that is open at the cut."""
    if cut.producers is None:
        return bounds.start
    start, step, sought = max(bounds.start, min(cut.offset, bounds.stop)), LOOK_BACK_OFFSETS, set(cut.producers)
    while sought and start > bounds.start:
        start, end, step = max(bounds.start, start - step), start, 2 * step
        async for header, _, _ in log.between(place, start, end):
            if header.is_control or header.base_sequence == 0:
                sought.discard(header.producer_id)
    return start


async def _spans(log: Batches, place: TopicPartition, offsets: range, cut: int) -> dict[int, deque[_Span]]:
    """By producer, the transactions that reach the cut, except those that lie behind it and are committed."""
    spans: dict[int, deque[_Span]] = defaultdict(deque)
    firsts: dict[int, int] = {}
    async for header, buffer, position in log.between(place, offsets.start, offsets.stop):
        if not header.is_control:
            if header.is_transactional:
                firsts.setdefault(header.producer_id, header.base_offset)
        elif (first := firsts.pop(header.producer_id, None)) is not None and header.base_offset >= cut:
            marker = read_marker(buffer, position)
            commits = None if marker is None else marker.commits
            if first < cut or not commits:
                spans[header.producer_id].append(_Span(range(first, header.base_offset), commits))
    for producer_id, first in firsts.items():
        spans[producer_id].append(_Span(range(first, offsets.stop), None))
    return spans
