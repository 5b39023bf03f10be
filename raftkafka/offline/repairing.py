"""Repairs the logs of a stopped node that no other replica can replace, and tells what that loses.

Layer 5. Invariants: a log is left alone while another replica is eligible, because its gaps would later pass for the
truth. A segment is copied before it is replaced. An interrupted repair can be repeated.
"""

from __future__ import annotations

import os
from collections.abc import AsyncGenerator, Iterable, Iterator
from contextlib import ExitStack, closing, suppress
from itertools import count, pairwise
from typing import Final

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.errors import StartupError, UnreadableError
from raftkafka.model.fields import INT32_MAX
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId, Offset
from raftkafka.node.raft_contents import read
from raftkafka.node.raft_files import DIRECTORY_NAME
from raftkafka.offline.repair_plan import RepairPlan
from raftkafka.offline.replaying import replay_journal
from raftkafka.ports.disk import Disk
from raftkafka.replica.epochs import EpochHistory
from raftkafka.storage.cleanup.swap import SWAP_SUFFIX
from raftkafka.storage.directory.folders import log_name
from raftkafka.storage.directory.log_directory import CLEAN_SHUTDOWN_FILE, LOCK_FILE, META_FILE
from raftkafka.storage.directory.opening import open_state
from raftkafka.storage.directory.state import LogName, LogState
from raftkafka.storage.directory.state_file import StateFile
from raftkafka.storage.directory.text_state import TextState
from raftkafka.storage.epoch_file import load_epochs
from raftkafka.storage.producers.state import snapshot_offsets
from raftkafka.storage.recovery.files import drop_snapshots
from raftkafka.storage.recovery.recover import SPARSE_FILE
from raftkafka.storage.saved_log import START_SUFFIX
from raftkafka.storage.segment.segment import ABORT_INDEX_SUFFIX, base_offsets, file_name

KEPT_SUFFIX: Final = ".before-repair"
_INTERRUPTED: Final = "a repair was interrupted"
_CHUNK_BYTES: Final = 1 << 20
_PAGE_BYTES: Final = 4096


@frozen
class Repair:
    """What is wrong with one log, and what its repair loses. With a `refusal`, the log is left alone."""

    log: str
    findings: tuple[str, ...]
    refusal: str = ""


async def repair(path: str, *, metadata_dir: str | None = None, execute: bool = False) -> AsyncGenerator[Repair, None]:
    """Examine a log directory, or one partition's folder in it, and yield the logs that are not sound.

    The write journal is replayed first, as at a start. No other change is made to a log without `execute`.

    Raises:
        StartupError: the node runs, or `path` or the node's Raft files are not to be found.
        StorageError: a disk operation failed.
    """
    with ExitStack() as stack:
        disk = stack.enter_context(closing(OsDisk(threads=1)))
        directory, names = _logs_at(disk, path)
        _check_user(directory)
        await replay_journal(directory)
        stack.callback(disk.lock(f"{directory}/{LOCK_FILE}").release)
        state = stack.enter_context(closing(open_state(disk, directory)))
        image = _image(disk, metadata_dir or directory)
        for name in names:
            topic = image.topic_by_name(name[0])
            partition = None if topic is None else topic.partition(name[1])
            epoch = INT32_MAX if partition is None else partition.leader_epoch
            log = _Log(disk, directory, name, state.logs.get(name, LogState()), leader_epoch=epoch)
            if findings := tuple(log.findings()):
                refusal = _why_not(partition, state.identity.broker_id)
                if execute and not refusal:
                    await log.repair(state)
                yield Repair(log=f"{name[0]}-{name[1]}", findings=findings, refusal=refusal)


def _logs_at(disk: Disk, path: str) -> tuple[str, list[LogName]]:
    path = os.path.abspath(path)
    if disk.exists(f"{path}/{META_FILE}"):
        return disk.real_path(path), sorted(filter(None, map(log_name, disk.list_dir(path))))
    name = log_name(path)
    if name is None or not disk.exists(path):
        raise StartupError(f"{path} is neither a log directory nor a partition's folder in one")
    return disk.real_path(os.path.dirname(path)), [name]


def _check_user(directory: str) -> None:
    """The node could not open the files that root writes for it."""
    with suppress(OSError):  # the replay says what is wrong with the directory
        if os.geteuid() == 0 and (owner := os.stat(f"{directory}/{META_FILE}").st_uid) != 0:
            raise StartupError(
                f"{directory} belongs to another user, who could not open repaired files of root. "
                f"Run the command as that user, for example with sudo -u '#{owner}'"
            )


def _image(disk: Disk, path: str) -> Image:
    nested = f"{path}/{DIRECTORY_NAME}"
    try:
        return read(disk, nested if disk.exists(nested) else path).image
    except StartupError as error:
        raise StartupError(
            f"{error}. A repair must know the other replicas: name the directory of the node's Raft files with --metadata-dir"
        ) from error


def _why_not(partition: PartitionState | None, own: NodeId) -> str:
    if partition is None or own not in partition.replicas:
        return "the metadata does not assign it to this node"
    if others := {*partition.isr, *partition.elr} - {own}:
        return f"broker {min(others)} has all its committed records. Start both nodes, and it is copied from there"
    return ""


class _Log:
    """One log, with the plan of its repair. It holds one segment in memory at a time."""

    def __init__(self, disk: Disk, directory: str, name: LogName, saved: LogState, *, leader_epoch: int) -> None:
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
        self._plan = RepairPlan(
            epochs,
            known_below=saved.recovery_point,
            is_sparse=saved.is_sparse or SPARSE_FILE in files,
            epoch_max=leader_epoch,
        )
        self._outdated: list[int] = []
        """Valid segments that are not as the node has left them."""
        self._examine(end)

    def _examine(self, end: int) -> None:
        bases = base_offsets(self._files)
        if self._start < min([end, *bases]):
            bases.insert(0, self._start)
        described = {(each.base_offset, each.next_offset): each.size for each in self._saved.segments}
        for base, following in pairwise([*bases, end]):
            content, is_last = self._read(base), base == bases[-1]
            self._plan.add(content, base, following, is_last=is_last)
            is_resized = not is_last and described.get((base, following), len(content)) != len(content)
            if is_resized and base not in self._plan.edits:
                self._outdated.append(base)
        self._plan.finish(may_lack_end=self._saved.doubt not in ("", _INTERRUPTED))

    def findings(self) -> Iterator[str]:
        plan = self._plan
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
        for base in sorted(plan.edits):
            yield f"{file_name(base)} must be rewritten"

    async def repair(self, state: StateFile | TextState) -> None:
        saved = self._saved
        if changed := [*self._plan.edits, *self._outdated]:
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
            for base in sorted(self._plan.edits):
                self._rewrite(base)
        state.set(self._name, saved._replace(doubt=""))
        await state.save()

    def _rewrite(self, base: int) -> None:
        path, content = f"{self._path}/{file_name(base)}", self._read(base)
        if content:
            copies = (f"{path}.{number}{KEPT_SUFFIX}" for number in count())
            self._disk.write_atomic(next(each for each in copies if not self._disk.exists(each)), content)
        view, repaired, position = memoryview(content), bytearray(), 0
        for edit in sorted(self._plan.edits[base]):
            repaired += view[position : edit.start]
            repaired += edit.content
            position = edit.end
        repaired += view[position:]
        self._disk.write_atomic(path, repaired)

    def _read(self, base: int) -> bytearray:
        """The bytes of a segment, with zeros for the pages that the device cannot return."""
        if file_name(base) not in self._files:
            return bytearray()
        with closing(self._disk.open(f"{self._path}/{file_name(base)}")) as file:
            content = bytearray(file.size)

            def fill(position: int, most: int) -> None:
                found = file.read(position, min(most, len(content) - position))
                content[position : position + len(found)] = found

            for chunk in range(0, len(content), _CHUNK_BYTES):
                try:
                    fill(chunk, _CHUNK_BYTES)
                except UnreadableError:
                    for page in range(chunk, min(chunk + _CHUNK_BYTES, len(content)), _PAGE_BYTES):
                        with suppress(UnreadableError):
                            fill(page, _PAGE_BYTES)
        return content


def _joined(ranges: Iterable[range], start: int) -> Iterator[str]:
    """Name the offsets from `start` on, with adjacent ranges as one."""
    joined: list[range] = []
    for each in sorted(ranges, key=lambda each: each.start):
        first = joined.pop().start if joined and joined[-1].stop == each.start else max(start, each.start)
        if first < each.stop:
            joined.append(range(first, each.stop))
    return (f"offset {each[0]}" if len(each) == 1 else f"offsets {each[0]} to {each[-1]}" for each in joined)
