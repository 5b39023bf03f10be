"""O11: compares a point with what the source had committed. It runs in the end, when every transaction has an outcome."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.record.iterate import Record
from tests.simulation.backup.clients import COMPACTED, PRINTER, STAGES, Stage, payload_of, transaction_of
from tests.simulation.backup.copies import Copy, Positions, Reading, positions_in, records_of
from tests.simulation.backup.truth import Log, Truth, mark_of
from tests.simulation.tiers.lines import within


class Moment(NamedTuple):
    """The source when a cut began: the time, its ends, and the transactions that it had acknowledged. `later` has the ends
    after the cut.
    """

    at: float
    ends: Mapping[TopicIdPartition, int]
    transactions: Sequence[bytes]
    later: Mapping[TopicIdPartition, int]


def faults_of(reading: Reading, truth: Truth, moment: Moment, *, trusts_clocks: bool) -> Iterator[str]:
    """A partial point only has to hold prefixes."""
    is_complete, prefixes = reading.point.id.is_complete, dict[Log, Copy]()
    for key, copy in reading.copies.items():
        if (log := truth.logs.get(key)) is None:
            continue
        if log.may_lose:
            yield from _strays_from_tree(log, copy)
            continue
        prefixes[log] = true = copy._replace(batches=within(log.batches, copy.start, copy.end))
        if log.topic not in COMPACTED:
            if list(map(mark_of, copy.batches)) != list(map(mark_of, true.batches)):
                yield f"{log} from {copy.start} to {copy.end} has other batches: {[it.start for it in copy.batches]}"
        elif is_complete and trusts_clocks:
            yield from _wrong_keys(log, copy, true)
        if copy.end > moment.later.get(key, 0):
            yield f"{log} ends at {copy.end}, which was not committed at the point's time"
        if is_complete and copy.end < moment.ends.get(key, 0):
            yield f"{log} ends at {copy.end}, but {moment.ends[key]} was committed before"
    if is_complete:
        yield from _torn(prefixes, moment, truth.deleted())
        yield from _ahead(reading, positions_in(reading.copy_of(OFFSETS_TOPIC)), truth)


def _strays_from_tree(log: Log, copy: Copy) -> Iterator[str]:
    ends = [copy.start, *[each.end for each in copy.batches]]
    if any(each.start > end for each, end in zip(copy.batches, ends, strict=False)) or ends[-1] < copy.end:
        yield f"{log} has a gap between {copy.start} and {copy.end}"
    for each in copy.batches:
        if mark_of(each) not in log.follows:
            yield f"{log} has a batch at {each.start} that no leader has committed"
    for one, two in pairwise(copy.batches):
        if mark_of(one) not in (log.follows.get(mark_of(two)) or [mark_of(one)]):
            yield f"{log} joins the records of two leaders at {two.start}"


def _wrong_keys(log: Log, copy: Copy, true: Copy) -> Iterator[str]:
    if strangers := [it.offset for it in {*map(_plain, copy.records())} - {*map(_plain, true.records())}]:
        yield f"{log} has records at {sorted(strangers)} that were not committed"
    found, wanted = copy.table(), true.table()
    last = {each.key: each.offset for each in true.records()}
    for key in sorted(found.keys() | wanted.keys()):
        if found.get(key) != wanted.get(key) and last.get(key) not in log.missed:
            yield f"key {key!r} of {log} has {found.get(key)!r:.30} and not {wanted.get(key)!r:.30} at {copy.end}"


def _plain(record: Record) -> Record:
    return record._replace(headers=())


def _torn(prefixes: Mapping[Log, Copy], moment: Moment, deleted: Sequence[Log]) -> Iterator[str]:
    """A `deleted` log may lack its last markers. The other logs of such a transaction tell its outcome."""
    fates: dict[bytes, dict[str, bool]] = defaultdict(dict)
    for log, prefix in prefixes.items():
        restored = {each.start for each in prefix.committed()}
        source = Copy(0, log.end, log.batches, prefix.committing if log in deleted else ())
        committed = {each.start for each in source.committed()}
        for each in within(log.batches, prefix.start, log.end):
            if each.header.is_transactional and not each.header.is_control:
                if each.start in restored and each.start not in committed:
                    yield f"offset {each.start} of {log} is committed, but not in the source"
                if log.topic != OFFSETS_TOPIC:
                    transaction = transaction_of(records_of(each.raw)[0].value)
                    fates[transaction][f"{log} at {each.start}"] = each.start in restored
    for transaction, places in fates.items():
        if len(set(places.values())) > 1:
            yield f"transaction {transaction.decode()} is torn: {places}"
        elif transaction in moment.transactions and not any(places.values()):
            yield f"transaction {transaction.decode()} is missing, although it was acknowledged before"


def _ahead(reading: Reading, positions: Positions, truth: Truth) -> Iterator[str]:
    for stage in (*STAGES, PRINTER):
        position = positions.get((stage.group, stage.input, stage.index), 0)
        source = reading.copy_of(stage.input, stage.index)
        key = TopicIdPartition(reading.point.image.topic_ids.get(stage.input), stage.index)
        whole = Copy(0, 0, truth.logs[key].batches if key in truth.logs else [])
        read = [each.value for each in whole.records() if each.offset < position]
        if position > source.end or read != [each.value for each in source.records() if each.offset < position]:
            yield f"{stage.group} is at {position}, ahead of its input, which ends at {source.end}"
        yield from wrong_output(stage, read, reading.copy_of(stage.output), is_exact=stage is not PRINTER)


def wrong_output(stage: Stage, read: Sequence[bytes], output: Copy, *, is_exact: bool) -> Iterator[str]:
    written = [payload_of(each.value) for each in output.records()]
    if missing := [each for each in read if each not in written]:
        yield f"{stage.group} is ahead of its output, which lacks {missing[0]!r:.50}"
    elif is_exact and written != read:
        yield f"{stage.group} has read {len(read)} records, and written {len(written)}"
