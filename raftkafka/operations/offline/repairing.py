"""Repairs the logs of a stopped node that no other replica can replace, and tells what that loses.

Invariants: a log is left alone while another replica is eligible (`elections`), because its gaps would later pass
for the truth. A segment is copied before it is replaced. An interrupted repair can be repeated.
"""

from __future__ import annotations

import os
from collections.abc import AsyncGenerator, Iterable, Iterator, Sequence
from contextlib import AsyncExitStack, closing, suppress
from functools import partial
from itertools import count, pairwise
from typing import Final

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import StartupError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId, Offset, TopicId
from raftkafka.node.raft_contents import RaftContents, read
from raftkafka.node.raft_files import DIRECTORY_NAME
from raftkafka.operations.offline.elections import NOT_ASSIGNED, LaterElections, NewAdmin, why_replaced
from raftkafka.operations.offline.kept_copies import KeptCopies, read_segment
from raftkafka.operations.offline.repair_plan import RepairPlan
from raftkafka.operations.offline.replaying import replay_journal
from raftkafka.ports.disk import Disk
from raftkafka.storage.cleanup.swap import SWAP_SUFFIX
from raftkafka.storage.directory.folders import STRAY_SUFFIX, kept_logs, log_name, partition_in_name, read_topic_id
from raftkafka.storage.directory.log_directory import CLEAN_SHUTDOWN_FILE, LOCK_FILE, META_FILE
from raftkafka.storage.directory.opening import open_state
from raftkafka.storage.directory.state import LogName, LogState
from raftkafka.storage.directory.state_file import StateFile
from raftkafka.storage.directory.text_state import TextState
from raftkafka.storage.epoch_file import load_epochs
from raftkafka.storage.producers.state import snapshot_offsets
from raftkafka.storage.recovery.files import drop_snapshots
from raftkafka.storage.recovery.recover import SPARSE_FILE
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.saved_log import START_SUFFIX
from raftkafka.storage.segment.segment import ABORT_INDEX_SUFFIX, base_offsets, file_name

KEPT_SUFFIX: Final = ".before-repair"
_INTERRUPTED: Final = "a repair was interrupted"


@frozen
class Repair:
    """What is wrong with one log, and what its repair loses. With a `refusal`, the log is left alone."""

    log: str
    findings: tuple[str, ...]
    refusal: str = ""
    other_copies: str = ""
    """Where the records that the repair gives up may still be."""


async def repair(
    path: str,
    *,
    metadata_dir: str | None = None,
    execute: bool = False,
    copies: Sequence[str] = (),
    new_admin: NewAdmin | None = None,
) -> AsyncGenerator[Repair]:
    """Examine a log directory, or one partition's folder in it, and yield the logs that are not sound.

    The write journal is replayed first, as at a start. No other change is made to a log without `execute`. Lost batches
    are taken from the folders in `copies`, and from the copies that this log directory keeps. With `new_admin`, the
    running cluster is asked whether another replica was elected after the node's stop.

    Raises:
        StartupError: the node runs, or `path` or the node's Raft files are not to be found, or a copy is of no such log.
        StorageError: a disk operation failed.
    """
    async with AsyncExitStack() as stack:
        disk = stack.enter_context(closing(OsDisk(threads=1)))
        directory, names = _logs_at(disk, path)
        _check_user(directory)
        await replay_journal(directory)
        stack.callback(disk.lock(f"{directory}/{LOCK_FILE}").release)
        state = stack.enter_context(closing(open_state(disk, directory)))
        stored = _raft_contents(disk, metadata_dir or directory)
        image, own = stored.image, state.identity.broker_id
        elections = None if new_admin is None else LaterElections(own, stored, new_admin, stack)
        named = _named_copies(disk, directory, names, image, copies)
        kept = kept_logs(disk, directory)
        for name in names:
            topic = image.topic_by_name(name[0])
            partition = None if topic is None else topic.partition(name[1])
            epoch = INT32_MAX if partition is None else partition.leader_epoch
            own_copies = [] if topic is None else kept.get((topic.topic_id, name[1]), [])
            saved = state.logs.get(name, LogState())
            log = _Log(disk, directory, name, saved, leader_epoch=epoch, copies=[*named.get(name, ()), *own_copies])
            if findings := tuple(log.findings()):
                refusal = await _why_not(topic, partition, own, elections)
                if execute and not refusal:
                    await log.repair(state)
                label = f"{name[0]}-{name[1]}"
                hint = _other_copies(label, partition, own) if log.loses_records else ""
                yield Repair(log=label, findings=findings, refusal=refusal, other_copies=hint)


def _logs_at(disk: Disk, path: str) -> tuple[str, list[LogName]]:
    path = os.path.abspath(path)
    if disk.exists(f"{path}/{META_FILE}"):
        return disk.real_path(path), sorted(filter(None, map(log_name, disk.list_dir(path))))
    name = log_name(path)
    if name is None or not disk.exists(path):
        raise StartupError(f"{path} is neither a log directory nor a partition's folder in one")
    return disk.real_path(os.path.dirname(path)), [name]


def _named_copies(
    disk: Disk, directory: str, names: list[LogName], image: Image, paths: Sequence[str]
) -> dict[LogName, list[str]]:
    """The folders that the operator has named, by the log of which each is a copy."""
    copies: dict[LogName, list[str]] = {}
    for path in map(os.path.abspath, paths):
        topic_id: TopicId | None = read_topic_id(disk, path)
        # Only its name tells the partition of a folder.
        number = partition_in_name(path)
        if topic_id is None or number is None:
            raise StartupError(f"{path} is not a partition's folder: copy the whole folder, and keep its name")
        topic = image.topics.get(topic_id)
        if topic is None or (topic.name, number) not in names:
            raise StartupError(f"{path} is a copy of another partition, or of an earlier topic with this name")
        if disk.real_path(path) == disk.real_path(f"{directory}/{topic.name}-{number}"):
            raise StartupError(f"{path} is the damaged log itself: copy the other broker's folder to another place")
        copies.setdefault((topic.name, number), []).append(path)
    return copies


def _other_copies(label: str, partition: PartitionState | None, own: NodeId) -> str:
    others = [] if partition is None else [each for each in partition.replicas if each != own]
    if partition is None or not others:
        return ""
    places = [
        f"broker {each} may keep its damaged log as {label}.N{STRAY_SUFFIX}"
        if each in partition.emptied
        else f"broker {each} has a folder {label}"
        for each in others
    ]
    return (
        f"these records may be intact elsewhere: {', and '.join(places)}. Copy such a folder to this machine, outside the log "
        "directory, and name it with --from"
    )


def _check_user(directory: str) -> None:
    """The node could not open the files that root writes for it."""
    with suppress(OSError):  # the replay says what is wrong with the directory
        if os.geteuid() == 0 and (owner := os.stat(f"{directory}/{META_FILE}").st_uid) != 0:
            raise StartupError(
                f"{directory} belongs to another user, who could not open repaired files of root. "
                f"Run the command as that user, for example with sudo -u '#{owner}'"
            )


def _raft_contents(disk: Disk, path: str) -> RaftContents:
    nested = f"{path}/{DIRECTORY_NAME}"
    try:
        return read(disk, nested if disk.exists(nested) else path)
    except StartupError as error:
        raise StartupError(
            f"{error}. A repair must know the other replicas: name the directory of the node's Raft files with --metadata-dir"
        ) from error


async def _why_not(
    topic: Topic | None, partition: PartitionState | None, own: NodeId, elections: LaterElections | None
) -> str:
    if topic is None or partition is None:
        return NOT_ASSIGNED
    if why := why_replaced(own, partition.replicas, (*partition.isr, *partition.elr)):
        return why
    return "" if elections is None else await elections.refusal(topic, partition)


class _Log:
    """One log, with the plan of its repair. It holds one segment in memory at a time."""

    def __init__(
        self, disk: Disk, directory: str, name: LogName, saved: LogState, *, leader_epoch: int, copies: Sequence[str]
    ) -> None:
        self._disk = disk
        self._directory = directory
        self._name = name
        self._saved = saved
        self._path = disk.real_path(f"{directory}/{name[0]}-{name[1]}")
        self._files = files = disk.list_dir(self._path)
        if any(each.endswith(SWAP_SUFFIX) for each in files):
            raise StartupError(f"a compaction of {self._path} was interrupted: start and stop the node first")
        self._start = max([saved.start, *base_offsets(files, START_SUFFIX)])
        if saved.durable_end is None:
            epochs, end = load_epochs(disk, self._path, files) or EpochHistory(), saved.recovery_point
        else:
            epochs, end = EpochHistory(saved.epochs), saved.durable_end
        is_sparse = saved.is_sparse or SPARSE_FILE in files
        self._new_plan = partial(
            RepairPlan, epochs, known_below=saved.recovery_point, is_sparse=is_sparse, epoch_max=leader_epoch
        )
        self._plan = self._new_plan()

        def epoch_at(offset: int) -> int | None:
            epoch = epochs.epoch_at(Offset(offset))
            return epoch if offset < saved.recovery_point and epoch >= 0 else None

        self._copies = KeptCopies(disk, copies, epoch_at=epoch_at, is_sparse=is_sparse) if copies else None
        self._supplied: dict[str, list[range]] = {}
        """The offsets that are taken from each copy."""
        self._to_rewrite: set[int] = set()
        self._outdated: list[int] = []
        """Valid segments that are not as the node has left them."""
        self._examine(end)

    def _examine(self, end: int) -> None:
        bases = base_offsets(self._files)
        if self._start < min([end, *bases]):
            bases.insert(0, self._start)
        described = {(each.base_offset, each.next_offset): each.size for each in self._saved.segments}
        if self._copies is not None:
            # Missing segments return as files of their own. One file for all of them could grow too large.
            bases = sorted({*bases, *(base for base, _ in described if bases and base > bases[0])})
        self._ends = dict(pairwise([*bases, end]))
        self._last_base = max(bases, default=0)
        for base, following in self._ends.items():
            content, is_last = self._read(base), base == self._last_base
            for path, offsets in self._fill(content, base).items():
                self._supplied.setdefault(path, []).extend(offsets)
                self._to_rewrite.add(base)
            self._plan.add(content, base, following, is_last=is_last)
            is_resized = not is_last and described.get((base, following), len(content)) != len(content)
            if is_resized and base not in self._plan.edits and base not in self._to_rewrite:
                self._outdated.append(base)
        self._plan.finish(may_lack_end=self._saved.doubt not in ("", _INTERRUPTED))
        self._to_rewrite.update(self._plan.edits)

    @property
    def loses_records(self) -> bool:
        """Whether the repair gives up offsets that a copy could supply."""
        return any(each.stop > self._start for each in self._plan.lost)

    def findings(self) -> Iterator[str]:
        plan = self._plan
        for path, offsets in self._supplied.items():
            for each in _joined(offsets, self._start):
                yield f"{each}: taken from {path}"
        for each in _joined(plan.lost, self._start):
            yield f"{each}: lost"
        for each in _joined(plan.undecided, self._start):
            yield f"{each}: given up, because the outcome of their transaction may be lost"
        if plan.cut_bytes:
            yield f"{plan.cut_bytes} bad bytes at the end: any records from offset {plan.end} on are lost"
        if plan.corrected:
            yield f"batches with a wrong offset or leader epoch: {plan.corrected}, corrected without loss"
        for base in self._outdated:
            yield f"{file_name(base)} is an older copy: records that were compacted or truncated may return"
        if self._saved.doubt:
            yield f"records from offset {plan.end} on may be lost, and their offsets are reused: {self._saved.doubt}"
        for base in sorted(self._to_rewrite):
            yield f"{file_name(base)} must be rewritten"

    async def repair(self, state: StateFile | TextState) -> None:
        saved = self._saved
        if changed := [*self._to_rewrite, *self._outdated]:
            # The next start then derives the indexes, the producers and the aborted transactions from the batches.
            first = Offset(min(changed))
            earlier = tuple([each for each in saved.segments if each.base_offset < first])
            saved = saved._replace(recovery_point=min(saved.recovery_point, first), segments=earlier, is_final=False)
            if saved.durable_end is None:
                self._disk.remove(f"{self._directory}/{CLEAN_SHUTDOWN_FILE}")
            state.set(self._name, saved._replace(doubt=saved.doubt or _INTERRUPTED))
            await state.save()
            drop_snapshots(self._disk, self._path, snapshot_offsets(self._files), above=first)
            for base in base_offsets(self._files, ABORT_INDEX_SUFFIX):
                if base >= first:
                    self._disk.remove(f"{self._path}/{file_name(base, ABORT_INDEX_SUFFIX)}")
            # Oldest first: a gap must show until the transactions that are open there have been dropped.
            for base in sorted(self._to_rewrite):
                self._rewrite(base)
        state.set(self._name, saved._replace(doubt=""))
        await state.save()

    def _rewrite(self, base: int) -> None:
        path, content = f"{self._path}/{file_name(base)}", self._read(base)
        if content:
            copies = (f"{path}.{number}{KEPT_SUFFIX}" for number in count())
            self._disk.write_atomic(next(each for each in copies if not self._disk.exists(each)), content)
        self._fill(content, base)
        view, repaired, position = memoryview(content), bytearray(), 0
        for edit in sorted(self._plan.edits.get(base, ())):
            repaired += view[position : edit.start]
            repaired += edit.content
            position = edit.end
        repaired += view[position:]
        self._disk.write_atomic(path, repaired)

    def _read(self, base: int) -> bytearray:
        name = file_name(base)
        return read_segment(self._disk, f"{self._path}/{name}") if name in self._files else bytearray()

    def _fill(self, content: bytearray, base: int) -> dict[str, list[range]]:
        """Put the batches that other copies have into a segment, and return their offsets by copy."""
        if self._copies is None:
            return {}
        trial = self._new_plan()
        trial.add(content, base, self._ends[base], is_last=base == self._last_base)
        return self._copies.fill(content, trial.gaps)


def _joined(ranges: Iterable[range], start: int) -> Iterator[str]:
    """Name the offsets from `start` on, with adjacent ranges as one."""
    joined: list[range] = []
    for each in sorted(ranges, key=lambda each: each.start):
        first = joined.pop().start if joined and joined[-1].stop == each.start else max(start, each.start)
        if first < each.stop:
            joined.append(range(first, each.stop))
    return (f"offset {each[0]}" if len(each) == 1 else f"offsets {each[0]} to {each[-1]}" for each in joined)
