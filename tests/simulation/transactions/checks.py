"""T1 to T12, the invariants of transactions, over the history of a run. docs/internals/invariants.md lists them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

from tests.simulation.transactions.history import Ended, Outcome, TxnHistory


def _transaction_of(value: bytes) -> tuple[str, int]:
    name, number, _ = value.decode().split("/")
    return name, int(number)


def _by_transaction(history: TxnHistory) -> dict[tuple[str, int], Ended]:
    return {(each.name, each.number): each for each in history.ended}


def whole_or_nothing(history: TxnHistory) -> Iterator[str]:
    """T1: once a transaction has ended, either all its partitions and the group's offset show it, or none does."""
    if history.final is None:
        return
    shown: dict[tuple[str, int], dict[int, list[bytes]]] = defaultdict(lambda: defaultdict(list))
    for partition, values in history.final.items():
        for value in values:
            shown[_transaction_of(value)][partition].append(value)
    last_shown: dict[str, int] = {}
    for key, ended in _by_transaction(history).items():
        found = shown.pop(key, {})
        expected: dict[int, list[bytes]] = defaultdict(list)
        for partition, value in ended.values:
            expected[partition].append(value)
        if ended.outcome is Outcome.ABORTED and found:
            yield f"T1: the aborted transaction {key} is visible: {dict(found)}"
        elif (ended.outcome is Outcome.COMMITTED or found) and found != expected:
            yield f"T1: the {ended.outcome.value} transaction {key} has {dict(expected)}, and shows {dict(found)}"
        if ended.offset is not None and (found or (ended.outcome is Outcome.COMMITTED and not expected)):
            last_shown[ended.name] = max(last_shown.get(ended.name, -1), ended.offset)
    for key in shown:
        yield f"T1: records of the transaction {key}, which no client has ended"
    for name, offset in history.final_offsets.items():
        if offset != last_shown.get(name, -1):
            yield f"T1: the group of {name} stands at {offset}, its last visible transaction is {last_shown.get(name, -1)}"


def exactly_the_committed(history: TxnHistory) -> Iterator[str]:
    """T2: every reader gets exactly the committed records, once, in order."""
    if history.final is None:
        return
    read: dict[tuple[str, int], list[bytes]] = defaultdict(list)
    for each in history.seen:
        read[each.reader, each.partition].append(each.value)
    for (reader, partition), values in read.items():
        final = history.final.get(partition, [])
        if values != final[: len(values)]:
            at = next(
                at for at, (one, other) in enumerate(zip([*values, b""], [*final, b""], strict=False)) if one != other
            )
            yield f"T2: {reader} read {values[at : at + 2]} at place {at} of partition {partition}, where {final[at : at + 2]} is"


def stable_offsets(history: TxnHistory) -> Iterator[str]:
    """T3: the last stable offset never falls or passes the high watermark. The healing check covers catching up."""
    last: dict[tuple[str, str, int], int] = {}
    for each in history.stable:
        key = each.node, each.partition, each.leader_epoch
        if each.stable > each.high_watermark:
            yield f"T3: {each.partition} on {each.node} at {each.at:.3f}: {each.stable} above the watermark {each.high_watermark}"
        if each.stable < last.get(key, 0):
            yield f"T3: {each.partition} on {each.node} at {each.at:.3f}: {each.stable} after {last[key]}"
        last[key] = each.stable


def decided_once(history: TxnHistory) -> Iterator[str]:
    """T4: if each transaction has its own epoch, all its markers agree."""
    said: dict[tuple[int, int], tuple[bool, str]] = {}
    for each in history.markers:
        commits, where = said.setdefault((each.producer_id, each.epoch), (each.commits, each.partition))
        if commits != each.commits and (each.producer_id, each.epoch) in _own_epochs(history):
            yield f"T4: producer {each.producer_id} epoch {each.epoch}: commit is {commits} in {where}, {each.commits} in {each.partition}"


def _own_epochs(history: TxnHistory) -> set[tuple[int, int]]:
    """The ids and epochs whose markers end exactly one transaction, because ending it bumps the epoch."""
    return {(each.producer_id, each.epoch) for each in history.given if not each.by_init} - history.kept_epochs


def fenced(history: TxnHistory) -> Iterator[str]:
    """T5: once InitProducerId has answered another client, the earlier one commits nothing more."""
    starts: dict[str, list[tuple[float, str]]] = defaultdict(list)
    for each in history.given:
        if each.by_init:
            starts[each.name].append((each.at, each.client))
    for ended in history.ended:
        owner = max([start for start in starts[ended.name] if start[0] <= ended.asked_at], default=(0.0, ended.client))[
            1
        ]
        if ended.outcome is Outcome.COMMITTED and owner != ended.client:
            yield f"T5: {ended.client} has committed {(ended.name, ended.number)} after {owner} had taken the id over"


def deposed_coordinators(history: TxnHistory) -> Iterator[str]:
    """T7: a deposed coordinator's marker never follows its successor's. T1 covers the effects of late requests (T6)."""
    newest: dict[tuple[str, str, int], int] = {}
    for each in history.markers:
        key = each.node, each.partition, each.producer_id
        if each.coordinator_epoch < newest.get(key, -1):
            yield f"T7: {each.partition} on {each.node}: a marker of coordinator epoch {each.coordinator_epoch} after {newest[key]}"
        newest[key] = each.coordinator_epoch


def offsets_after_the_commit(history: TxnHistory) -> Iterator[str]:
    """T8: a transaction's offsets become visible only after its commit, and stay visible."""
    ended = {(each.name, each.offset): each for each in history.ended if each.offset is not None}
    for seen in history.offsets:
        if seen.offset < 0:
            continue
        of = ended.get((seen.name, seen.offset))
        if of is not None and of.outcome is Outcome.ABORTED:
            yield f"T8: the group of {seen.name} showed the offset {seen.offset} of an aborted transaction at {seen.at:.3f}"
        elif of is not None and seen.at < of.asked_at:
            yield f"T8: the group of {seen.name} showed the offset {seen.offset} at {seen.at:.3f}, before the commit"
    for name in {each.name for each in history.offsets}:
        done = sorted((each.at, each.offset) for each in history.offsets if each.name == name)
        committed = sorted(
            (each.at, each.offset)
            for each in history.ended
            if each.name == name and each.outcome is Outcome.COMMITTED and each.offset is not None
        )
        for seen in (each for each in history.offsets if each.name == name):
            earlier = max([offset for at, offset in done if at < seen.asked_at], default=-1)
            if seen.offset < earlier:
                yield f"T8: the group of {name} fell from {earlier} to {seen.offset} at {seen.at:.3f}"
            due = max([offset for at, offset in committed if at < seen.asked_at], default=-1)
            if seen.stable and seen.offset < due:
                yield f"T8: the group of {name} stood at {seen.offset} at {seen.at:.3f}, after the commit of {due}"


def one_producer_each(history: TxnHistory) -> Iterator[str]:
    """T9: no producer id and epoch serves two clients."""
    owners: dict[tuple[int, int], str] = {}
    for each in history.given:
        owner = owners.setdefault((each.producer_id, each.epoch), each.client)
        if owner != each.client:
            yield f"T9: producer {each.producer_id} epoch {each.epoch} is {owner} and {each.client}"


def same_answer(history: TxnHistory) -> Iterator[str]:
    """T10: a repeated request gets the same answer."""
    for each in history.repeated:
        if each.first != each.second:
            yield f"T10: {each.client} got {each.first} for {each.request}, and {each.second} when it asked again"


def replicas_know(history: TxnHistory) -> Iterator[str]:
    """T11, T12: every replica's open and aborted transactions match its batches."""
    for each in history.scanned:
        if each.believed != each.scanned:
            yield f"T12: {each.partition} on {each.node} believes {each.believed}, its log says {each.scanned}"


def heals(history: TxnHistory) -> Iterator[str]:
    if history.not_healed:
        yield f"T3: not healed: {history.not_healed}"
    for event in history.unexpected:
        yield f"I17: {event}"


CHECKS: Final[tuple[Callable[[TxnHistory], Iterator[str]], ...]] = (
    whole_or_nothing,
    exactly_the_committed,
    stable_offsets,
    decided_once,
    fenced,
    deposed_coordinators,
    offsets_after_the_commit,
    one_producer_each,
    same_answer,
    replicas_know,
    heals,
)


def violations(history: TxnHistory) -> list[str]:
    """Return at most three violations per check: the first ones are the most informative."""
    return [each for check in CHECKS for each in islice(check(history), 3)]
