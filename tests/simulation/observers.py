"""Observes running nodes without changing them: applied commands, leaderships, watermark moves, follower appends once a
disk is damaged, and periodic samples of the replicas.

The wrappers call the shipped methods and record their arguments in the history.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any
from unittest.mock import patch

from raftkafka.broker.logs.journal_writer import JournalWriter
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.roles import Roles
from raftkafka.listeners.clients.connection import ServerConnection
from raftkafka.metadata.command_codec import decode
from raftkafka.metadata.commands import FenceBroker
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.record.header import crc_ok, iter_headers
from raftkafka.record.iterate import decode_records
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.log import Log
from raftkafka.storage.replica.leader import LeaderState
from raftkafka.storage.replica.uncommitted import Uncommitted
from tests.simulation.history import (
    Applied,
    Counted,
    Damaged,
    Expired,
    Led,
    Load,
    Member,
    NodePartition,
    Record,
    Replica,
    Restored,
    Seen,
)
from tests.support.simulated.disk import SimFile
from tests.support.simulated.loop import OWNER

if TYPE_CHECKING:
    from tests.simulation.world import SimNode, World


@contextlib.contextmanager
def replaced_on(hosts: Collection[str], kind: type, name: str, make: Callable[[Any], Any]) -> Iterator[None]:
    """Replace a method for the processes on these hosts. `make` gets the original."""
    original = getattr(kind, name)
    replacement = make(original)

    def either(*given: Any, **named: Any) -> Any:
        owner = OWNER.get()
        return (replacement if owner is not None and owner.host in hosts else original)(*given, **named)

    with patch.object(kind, name, either):
        yield


@contextlib.contextmanager
def appends_on(hosts: Collection[str], note: Callable[[SimFile, bytes], None]) -> Iterator[None]:
    """Pass each append of these hosts to `note` once, also if it stays in the write cache.

    Compiled code fills the cache, but each such append requests a sync.
    """
    noted_until: dict[SimFile, int] = {}

    def appending(original: Any) -> Any:
        def append(file: SimFile, buffers: Any) -> None:
            before = file.size
            original(file, buffers)
            note(file, b"".join(buffers)[noted_until.pop(file, before) - before :])

        return append

    def requesting(original: Any) -> Any:
        def request(writer: JournalWriter, partition: Partition) -> None:
            segment = partition.appender.segment
            file, tail = segment.file, segment.tail
            if file is not None and tail.start <= (start := noted_until.get(file, file.size)) < segment.size:
                noted_until[file] = segment.size
                note(file, bytes(tail.content[start - tail.start : segment.size - tail.start]))
            original(writer, partition)

        return request

    with replaced_on(hosts, SimFile, "append", appending), replaced_on(hosts, JournalWriter, "request", requesting):
        yield


class Watermarks:
    """A scenario replaces `moved` to see a high watermark's moves before any waiting request does."""

    @staticmethod
    def moved(partition: Partition) -> None: ...


class _Moves:
    """Stands in for a replica's `uncommitted`, which is the first to learn of each move of a leader's high watermark.

    Compiled code moves it, so there is no method to wrap.
    """

    def __init__(self, uncommitted: Uncommitted | None, on_move: Callable[[], None]) -> None:
        self._uncommitted, self._on_move = uncommitted, on_move

    def add(self, end_offset: int, bytes_in: int) -> None:
        if self._uncommitted is not None:
            self._uncommitted.add(end_offset, bytes_in)

    def commit(self, high_watermark: int) -> None:
        if high_watermark != INT64_MAX:  # which ends the backlog
            self._on_move()
        if self._uncommitted is not None:
            self._uncommitted.commit(high_watermark)


@contextlib.contextmanager
def observing(first: World) -> Iterator[None]:
    """Record what the nodes of a world and of its neighbors do, as long as the context is open; one loop at a time."""
    loop = first.loop
    elsewhere = {node.host: world for world in first.neighbors for node in world.nodes.values()}
    apply, restore, lead = MetadataStore.apply, MetadataStore.restore, Partition.lead
    publish = MetadataStore._publish
    reset_backlog, append = Roles._reset_backlog, Log.append_as_follower
    damaged_batches: list[Damaged] = []

    def here() -> World:
        owner = OWNER.get()
        return first if owner is None else elsewhere.get(owner.host, first)

    def who() -> tuple[str, int]:
        owner = OWNER.get()
        assert owner is not None
        return owner.host, here().life_of(owner)

    def observed_publish(self: MetadataStore, *changes: Any) -> None:
        world = here()
        if self.applied_index > world.newest_index:
            world.newest_index, world.newest_image = self.applied_index, self.image
        publish(self, *changes)

    def observed_move(self: Partition) -> None:
        Watermarks.moved(self)
        key = (self.topic_partition.topic_id, self.topic_partition.partition)
        leader = self.leader
        if leader is not None:
            host, _ = who()
            there = [each for each in leader.replicas if _has(leader, each)]
            _note_move(here(), host, key, leader, tuple(there))

    def observed_reset(self: Roles, replica: Any, *, has_followers: bool) -> None:
        reset_backlog(self, replica, has_followers=has_followers)
        replica.appender.uncommitted = _Moves(replica.appender.uncommitted, partial(observed_move, replica))

    def observed_append(self: Log, records: memoryview | bytes, **others: Any) -> Any:
        history = here().history
        if history.lossy:
            host, _ = who()
            for position, header in iter_headers(records):
                if not crc_ok(records, position, header.batch_size):
                    key = (self.topic_partition.topic_id, self.topic_partition.partition)
                    damaged_batches.append(Damaged(loop.now, host, key, "appended as a follower", header.base_offset))
        before = self.log_end_offset
        appended = append(self, records, **others)
        if damaged_batches and self.log_end_offset > before:
            history.damaged.extend(damaged_batches)
        damaged_batches.clear()
        return appended

    def observed_apply(self: MetadataStore, index: Any, command: bytes) -> Any:
        host, life = who()
        world = here()
        world.history.applied.append(Applied(loop.now, host, life, index, command))
        world.trace("apply", host, index, len(command))
        if index > world.newest_index:
            _note_expiries(world, self, command)
        return apply(self, index, command)

    def observed_restore(self: MetadataStore, index: Any, data: bytes) -> None:
        host, life = who()
        here().history.restored.append(Restored(loop.now, host, life, index))
        first.trace("restore", host, index, len(data))
        restore(self, index, data)

    def observed_lead(self: Partition, state: Any, **others: Any) -> None:
        host, _ = who()
        key = self.topic_partition
        lead(self, state, **others)
        if self.leader is not None:
            end = self.leader.inherited_end if self.high_watermark < self.leader.inherited_end else None
            here().history.led.append(Led(loop.now, host, (key.topic_id, key.partition), self.leader_epoch, end))
            first.trace("lead", host, str(self), self.leader_epoch)

    MetadataStore.apply = observed_apply  # type: ignore[method-assign]
    MetadataStore.restore = observed_restore  # type: ignore[method-assign]
    MetadataStore._publish = observed_publish  # type: ignore[method-assign]
    Partition.lead = observed_lead  # type: ignore[method-assign]
    Roles._reset_backlog = observed_reset  # type: ignore[method-assign]
    Log.append_as_follower = observed_append  # type: ignore[method-assign]
    try:
        yield
    finally:
        MetadataStore.apply = apply  # type: ignore[method-assign]
        MetadataStore.restore = restore  # type: ignore[method-assign]
        MetadataStore._publish = publish  # type: ignore[method-assign]
        Partition.lead = lead  # type: ignore[method-assign]
        Roles._reset_backlog = reset_backlog  # type: ignore[method-assign]
        Log.append_as_follower = append  # type: ignore[method-assign]


def _note_expiries(world: World, store: MetadataStore, entry: bytes) -> None:
    for command in decode(entry):
        if isinstance(command, FenceBroker) and command.silent and not store.image.brokers[command.node_id].fenced:
            node = world.nodes[command.node_id]
            if node.is_up and node.node is not None and node.node._parts is not None:
                registration = node.node.parts.registration
                has_lease = registration.broker_epoch == command.epoch and registration.has_lease()
                world.history.expired.append(Expired(world.loop.now, node.host, has_lease))


def _has(leader: LeaderState, node_id: NodeId) -> bool:
    """Whether the leader knows this replica to have everything below its high watermark."""
    if node_id == leader.node_id:
        state = leader._state
        return (state.flushed_offset if state.counts_flushed else state.log_end_offset) >= leader.high_watermark
    follower = leader.follower(node_id)
    return follower is not None and follower.counted_offset >= leader.high_watermark


def _note_move(world: World, host: str, key: NodePartition, leader: LeaderState, there: tuple[int, ...]) -> None:
    state = world.newest_image.partition(TopicIdPartition(*key))
    same = state is not None and state.leader_epoch == leader.leader_epoch
    isr = tuple(state.isr) if same else ()
    world.history.counted.append(
        Counted(world.loop.now, host, key, leader.leader_epoch, leader.high_watermark, isr, there)
    )
    world.committed[key] = max(world.committed.get(key, 0), leader.high_watermark)


def look(world: World) -> None:
    """Record the state of each replica that has changed."""
    for node in world.nodes.values():
        for partition in node.partitions():
            if partition.offline is not None:
                continue
            log = partition.log
            state = (partition.is_leader, log.log_start_offset, partition.high_watermark, log.log_end_offset)
            key = (partition.topic_partition.topic_id, partition.topic_partition.partition)
            if node.last_seen.get(key) != state:
                node.last_seen[key] = state
                known, opening = node.openings.get(key, (log, 0))
                if known is not log:
                    opening += 1
                node.openings[key] = log, opening
                world.history.seen.append(Seen(world.loop.now, node.host, node.life, key, *state, opening))
                _note_member(world, node, key, log.log_end_offset)


def _note_member(world: World, node: SimNode, key: NodePartition, log_end: int) -> None:
    committed = world.committed.get(key)
    state = world.newest_image.partition(TopicIdPartition(*key)) if committed else None
    if committed is None or state is None:
        return
    role = "ISR" if node.node_id in state.isr else "ELR" if node.node_id in state.elr else None
    if role is not None:
        world.history.members.append(Member(world.loop.now, node.host, key, role, log_end, committed))


def look_at_loads(world: World, *, idle: bool = False) -> None:
    """Record the resources that each process holds."""
    for node in world.nodes.values():
        running, process = node.node, node.process
        if not node.is_up or running is None or running._parts is None or process is None:
            continue
        partitions = list(running.parts.replicas)
        orphans = [end.protocol for end in world.network.ends if end.is_orphaned and end.owner is process]
        unnoticed = sum(isinstance(each, ServerConnection) for each in orphans)
        world.history.loads.append(
            Load(
                at=world.loop.now,
                node=node.host,
                idle=idle,
                connections=sum(server.connections for server in running.parts.servers) - unnoticed,
                held_bytes=sum(server.held_bytes for server in running.parts.servers),
                waiting_commits=sum(len(partition.waiting_commits) for partition in partitions),
                waiting_fetches=sum(len(partition.waiting_fetches) for partition in partitions),
                open_files=process.open_files,
                tasks=sum(not task.done() for task in process.tasks),
            )
        )


async def read_replica(node: SimNode, partition: Partition) -> Replica | None:
    """Read the whole log of one replica; None if it is corrupt and a fault was injected into its disk.

    A follower's log is not read until it leads, so corruption may go unnoticed there. It only must not be served.
    """
    try:
        return await _read(node, partition)
    except CorruptionError:
        if node.disk_suspect:
            return None
        raise


async def _read(node: SimNode, partition: Partition) -> Replica:
    log = partition.log
    records: list[Record] = []
    offset = log.log_start_offset
    while offset < log.log_end_offset:
        result = log.reads.read(offset, max_bytes=1 << 20, end=log.log_end_offset)
        if result is None:
            try:
                result = await log.reads.read_cold(offset, max_bytes=1 << 20, end=log.log_end_offset)
            except ApiError:
                if offset >= log.log_start_offset:
                    raise
            if result is None or offset < log.log_start_offset:
                return await _read(node, partition)  # retention has removed these records meanwhile
        for position, header in iter_headers(result.records):
            records += [
                Record(record.offset, header.partition_leader_epoch, record.value or b"", record.key)
                for record in decode_records(result.records, position)
                if record.offset >= offset
            ]
        assert result.next_offset > offset
        offset = result.next_offset
    return Replica(
        node=node.host,
        partition=(partition.topic, int(partition.topic_partition.partition)),
        log_start=log.log_start_offset,
        high_watermark=partition.high_watermark,
        log_end=log.log_end_offset,
        records=tuple(records),
    )
