"""Adopts Kafka's segments as the log of an empty partition, with the same records at the same offsets.

For a stopped node. Fields that refer to the old cluster are reset. The leader epoch becomes 0, which is older
than any epoch here. The producer id is removed, because this cluster will assign it to another producer, whose records
would look like duplicates. Transactions keep their records and markers under new producer ids (`kafka_transactions`),
so the new log has its own producer snapshots and abort indexes, and an open transaction can still end. Deleted records
are skipped.

Invariants: a log with records is never modified; the new log is installed completely or not at all, after its records
have been read back and compared with Kafka's; damaged or incomplete sources are refused; if the cleanup settings of a
topic would delete its records (`cleanup_losses`), no log is adopted. The log is marked as imported, so that no empty
replica replaces it (`broker.replication.imports`). The node does not start after an interrupted run.
"""

from __future__ import annotations

import os
import time
from collections.abc import AsyncGenerator, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from functools import cached_property
from glob import escape, glob
from itertools import chain
from typing import Final

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.metadata.image import Image
from raftkafka.model.errors import RaftKafkaError, StartupError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_PRODUCER_ID, Offset
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.node.raft_contents import read
from raftkafka.node.raft_files import with_raft_files
from raftkafka.operations.offline.adopted_log import AdoptedLog, Tally
from raftkafka.operations.offline.cleanup_losses import config_here, refusal
from raftkafka.operations.offline.journal_gaps import journal_gaps
from raftkafka.operations.offline.kafka_coordinators import CoordinatorRecords, UnfinishedTransactions, unfinished
from raftkafka.operations.offline.kafka_files import KafkaLog, is_in_use, read_log
from raftkafka.operations.offline.kafka_transactions import producer_here
from raftkafka.operations.offline.kept_batches import KeptBatches
from raftkafka.operations.offline.other_replicas import OtherReplicas
from raftkafka.operations.offline.replaying import replay_journal
from raftkafka.operations.offline.restoring import log_paths, stopped
from raftkafka.record.header import BatchHeader, set_producer, stamp
from raftkafka.settings.values import Settings
from raftkafka.storage.directory.folders import with_suffix
from raftkafka.storage.directory.log_directory import IMPORTING_FILE, PARTITION_METADATA_FILE
from raftkafka.storage.directory.opening import open_state
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.saved_log import IMPORTED_SUFFIX
from raftkafka.storage.segment.segment import base_offsets, file_name

_REPLACED: Final = ".replaced"
_SHARE_STATE_TOPIC: Final = "__share_group_state"
"""Its records name topics by Kafka's ids, and belong to a coordinator that does not exist here."""
_SHARE_STATE_NOTE: Final = "share groups are not imported; set their start offsets before their workers start"


@frozen
class Adopted:
    """The result for one partition: offsets from `first_offset` up to `next_offset` (exclusive), possibly with gaps.

    `path` is None if nothing was adopted, and `left_out` gives the reason. `records` includes transactional records, of
    which `aborted_records` were aborted and `open_records` are in open transactions. `hanging` has the first offsets of
    transactions that were already hanging in Kafka. `other_replicas` are the other nodes that have the partition.
    """

    partition: str
    path: str | None
    first_offset: int = 0
    next_offset: int = 0
    batches: int = 0
    records: int = 0
    aborted_records: int = 0
    open_records: int = 0
    hanging: tuple[int, ...] = ()
    left_out: str = ""
    other_replicas: tuple[int, ...] = ()


@frozen
class Refused:
    """A directory that was not adopted, or the first one of a topic that was not. The partition is unchanged."""

    source: str
    error: RaftKafkaError


async def adopt(settings: Settings, sources: Iterable[str], *, accepts_deletion: bool = False) -> list[Adopted]:
    """Adopt the partition directories `sources` (`.../topic-0`) of a stopped Kafka broker. Stop at the first refusal.

    `accepts_deletion` adopts logs even if the cleanup settings of their topics here will delete records.

    Raises:
        ConfigurationError: a source is not a partition directory, or has no segments.
        StartupError: the node is running, a partition already has records, or a source cannot be adopted.
    """
    results = [each async for each in adopt_each(settings, sources, accepts_deletion=accepts_deletion, stops=True)]
    for each in results:
        if isinstance(each, Refused):
            raise each.error
    return [each for each in results if isinstance(each, Adopted)]


async def adopt_each(
    settings: Settings, sources: Iterable[str], *, accepts_deletion: bool = False, stops: bool = False
) -> AsyncGenerator[Adopted | Refused]:
    """Like `adopt`, but yield a refusal, and continue unless it `stops` there.

    Topics that would lose records are refused first, and then nothing is adopted. Their settings can only be changed
    while the node runs, and its coordinators would then end adopted transactions in logs that are still empty.

    Raises:
        StartupError: the node is running, or its write journal is damaged or cannot be replayed.
    """
    # After a crash, a partition may look empty although the journal has its records.
    for path in log_paths(settings):
        if (replayed := await replay_journal(path)) is not None and replayed.losses:
            raise StartupError(
                f"{replayed.losses[0]}: records in {path} may be missing. Nothing was imported; run the command again "
                "to import all the same"
            )
    with stopped(settings) as disk:
        paths = list(map(os.path.abspath, sources))
        node = _Node(disk, settings, paths)
        if refusals := [] if accepts_deletion else node.cleanup_refusals(now_ms=time.time_ns() // 1_000_000):
            for each in refusals:
                yield each
            return
        with _importing(disk, settings):
            for source in paths:
                try:
                    yield await _adopt(node, source)
                except RaftKafkaError as error:
                    yield Refused(source=source, error=error)
                    if stops:
                        break


@contextmanager
def _importing(disk: OsDisk, settings: Settings) -> Iterator[None]:
    """The node does not start until a run has ended in order."""
    for path in log_paths(settings):
        disk.write_atomic(f"{path}/{IMPORTING_FILE}", b"")
    yield
    for path in log_paths(settings):
        disk.remove(f"{path}/{IMPORTING_FILE}")
        disk.sync_dir(path)


class _Node:
    """The node that adopts `sources`, and its view of the cluster."""

    def __init__(self, disk: OsDisk, settings: Settings, sources: Sequence[str]) -> None:
        self.disk = disk
        self.settings = settings
        self._sources = sources
        self.others = OtherReplicas(settings.node_id, lambda: self.image)

    @cached_property
    def unfinished(self) -> UnfinishedTransactions:
        """The transactions that this cluster's coordinators will end; none if it has no `__transaction_state` to adopt
        into.
        """
        partitions = self.partitions(TRANSACTIONS_TOPIC)
        return UnfinishedTransactions(self._sources if partitions or not self.image.topics else (), partitions)

    @cached_property
    def image(self) -> Image:
        """The latest metadata on this node."""
        found = with_raft_files(self.settings, self.disk)
        return read(self.disk, found[0]).image if found else Image.empty()

    @cached_property
    def incomplete(self) -> dict[str, str]:
        """The sources that come from a killed raftkafka node and lack bytes of its journal, each with the reason."""
        gaps = journal_gaps(each for source in self._sources for each in glob(f"{escape(source)}/*.log"))
        return {os.path.dirname(each.file): f"{each.file}: {each.text}" for each in gaps}

    def partitions(self, topic: str) -> int:
        """The topic's partition count, or 0 if this node does not know the topic."""
        known = self.image.topic_by_name(topic)
        return 0 if known is None else len(known.partitions)

    def cleanup_refusals(self, *, now_ms: int) -> list[Refused]:
        """One refusal for each topic that would lose records.

        Partitions on other nodes count too, so that the first node refuses before any node has adopted anything.
        """
        logs: dict[str, dict[str, KafkaLog]] = {}
        for source in self._sources:
            with suppress(RaftKafkaError):  # the adoption of this source reports the error
                log = read_log(source)
                if not any(_has_records(self.disk, f"{each}/{log.name}") for each in log_paths(self.settings)):
                    logs.setdefault(log.topic, {})[source] = log
        refused = []
        for name, by_source in logs.items():
            if (topic := self.image.topic_by_name(name)) is not None:
                config = config_here(self.settings, self.image, topic)
                if why := refusal(topic, list(by_source.values()), config, now_ms=now_ms):
                    refused.append(Refused(source=next(iter(by_source)), error=StartupError(why)))
        return refused

    def check_others(self, log: KafkaLog) -> None:
        """Refuse a log whose partition may be taking writes, or whose transactions would end in empty logs."""
        if running := self.others.running(log.topic, log.partition):
            raise StartupError(
                f"{log.name} also has replicas on the running nodes {_listed(running)}. They may be taking other "
                "records for the same offsets. Stop these nodes, or create the topic with one replica and add the others later"
            )
        for transaction in unfinished(log) if log.topic == TRANSACTIONS_TOPIC else ():
            for place in sorted(transaction.partitions):
                if running := self.others.running(*place):
                    raise StartupError(
                        f"{log.name}: {transaction.transactional_id!r} has a transaction that is still open in {place[0]}-{place[1]}, and nodes "
                        f"{_listed(running)} with that partition are running: it would end before its records are there. Stop all nodes, take the logs "
                        "over on each of them, then start them"
                    )


def _listed(nodes: Iterable[int]) -> str:
    return ", ".join(map(str, nodes))


async def _adopt(node: _Node, source: str) -> Adopted:
    disk, settings = node.disk, node.settings
    if not is_in_use(source):
        return Adopted(partition=os.path.basename(source), path=None, left_out="not in use by Kafka")
    if os.path.basename(source).rpartition("-")[0] == _SHARE_STATE_TOPIC:
        return Adopted(partition=os.path.basename(source), path=None, left_out=_SHARE_STATE_NOTE)
    if source in node.incomplete:
        raise StartupError(node.incomplete[source])
    log = read_log(source)
    directory = next((each for each in log_paths(settings) if _has_replica(disk, f"{each}/{log.name}")), None)
    if directory is None:
        is_unprepared = log.topic in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC) and not node.partitions(log.topic)
        remedy = "; `rk log prepare` creates this topic while the cluster runs" if is_unprepared else ""
        return Adopted(partition=log.name, path=None, left_out=f"no replica here{remedy}")
    target = f"{directory}/{log.name}"
    making = with_suffix(target, ".adopting")
    if _has_records(disk, target):
        raise StartupError(f"{target} has records: only an empty partition can take over a log")
    node.check_others(log)
    _remove(disk, making)
    disk.make_dir(making)
    try:
        disk.write_atomic(f"{making}/{PARTITION_METADATA_FILE}", disk.read_file(f"{target}/{PARTITION_METADATA_FILE}"))
        kept = KeptBatches(log, node.unfinished)
        records = CoordinatorRecords(log, node.partitions(log.topic))
        written = await _written(disk, kept, records, making, index_interval_bytes=settings.log.index_interval_bytes)
        disk.write_atomic(f"{making}/{file_name(kept.end_offset, IMPORTED_SUFFIX)}", b"")
        await _reset_state(disk, directory, log)
        _put_in_place(disk, making, target)
    except BaseException:
        _remove(disk, making)
        raise
    return Adopted(
        partition=log.name,
        path=target,
        first_offset=log.log_start_offset,
        next_offset=kept.end_offset,
        batches=written.batches,
        records=written.records - kept.markers - kept.hidden_records,
        aborted_records=kept.aborted_records,
        open_records=kept.open_records,
        hanging=tuple(kept.hanging.values()),
        other_replicas=tuple(node.others.nodes(log.topic, log.partition)),
    )


async def _written(
    disk: OsDisk, kept: KeptBatches, records: CoordinatorRecords, directory: str, *, index_interval_bytes: int
) -> Tally:
    """Write the batches to a log in `directory`, verify it by reading it back, and return the tally."""
    wanted, found = Tally(), chain.from_iterable(map(records.taken_over, kept))
    first = next(found, None)
    start = kept.log.log_start_offset
    if first is not None:
        start = min(start, first.header.base_offset)  # the log start may lie within a batch
    log = await AdoptedLog.create(disk, directory, start_offset=start, index_interval_bytes=index_interval_bytes)
    try:
        segment = None
        for each in chain(() if first is None else (first,), found):
            wanted.note(each.header, each.content)
            batch = restamped(each.header, bytes(each.content))
            await log.add(batch, each.header, begins_segment=each.segment != segment)
            segment = each.segment
        await log.fill(kept.end_offset)
    except BaseException:
        log.abandon()
        raise
    written = await log.finish()
    if written != wanted:
        raise StartupError(f"{directory}: what was read back is not what was written ({written}, not {wanted})")
    return written


def _has_replica(disk: OsDisk, path: str) -> bool:
    """Whether the partition directory exists. Restores a directory that an interrupted adoption left renamed."""
    if not disk.exists(path) and disk.exists(with_suffix(path, _REPLACED)):
        disk.rename(with_suffix(path, _REPLACED), path)
    return disk.exists(path)


def _has_records(disk: OsDisk, path: str) -> bool:
    bases = base_offsets(disk.list_dir(path)) if disk.exists(path) else ()
    return any(disk.file_size(f"{path}/{file_name(base)}") for base in bases)


async def _reset_state(disk: OsDisk, directory: str, log: KafkaLog) -> None:
    """Save the new log start offset, and forget all else of the empty log. The next start reads the new one."""
    name = (log.topic, log.partition)
    with closing(open_state(disk, disk.real_path(directory))) as state:
        empty = state.logs.get(name, LogState())
        state.set(name, LogState(empty.topic_id, empty.since, start=Offset(log.log_start_offset)))
        await state.save()


def _put_in_place(disk: OsDisk, made: str, target: str) -> None:
    replaced = with_suffix(target, _REPLACED)
    _remove(disk, replaced)
    disk.rename(target, replaced)
    disk.rename(made, target)
    disk.sync_dir(os.path.dirname(target))
    disk.remove_tree(replaced)


def _remove(disk: OsDisk, path: str) -> None:
    if disk.exists(path):
        disk.remove_tree(path)


def restamped(header: BatchHeader, batch: bytes) -> bytes:
    """Return the batch with leader epoch 0 and the same records. Its producer id is remapped in a transaction, else
    removed.
    """
    changed = bytearray(batch)
    stamp(changed, 0, header.base_offset, leader_epoch=0)
    if header.is_transactional and header.producer_id != NO_PRODUCER_ID:
        set_producer(
            changed,
            0,
            producer_id=producer_here(header.producer_id),
            producer_epoch=header.producer_epoch,
            base_sequence=header.base_sequence,
        )
    elif header.producer_id != NO_PRODUCER_ID:
        set_producer(changed, 0, producer_id=NO_PRODUCER_ID, producer_epoch=-1, base_sequence=-1)
    return bytes(changed)
