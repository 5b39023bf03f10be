"""One process: the real `LogDirs`, and what the reconciler, the fetchers and the housekeeping would do with it."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.logs.cleaner import LoopWorkers
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.image import PartitionState
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import BrokerEpoch, LeaderEpoch, NodeId, Offset, TopicId, TopicIdPartition
from raftkafka.ports.probe import NullProbe
from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.record.build import encode_records
from raftkafka.record.header import stamp
from raftkafka.storage.replica import append_rules
from tests.simulation.journal.disk import AimedDisk
from tests.simulation.journal.model import Batch, Promised

if TYPE_CHECKING:
    from tests.simulation.journal.scenario import Lives

OWN, OTHER = NodeId(1), NodeId(2)


class Broker:
    """Logs are named by their position in `Lives.promised`. The constructor raises as that of `LogDirs`."""

    def __init__(self, lives: Lives, disk: AimedDisk) -> None:
        self.lives, self.disk, self.random, self.promised = lives, disk, lives.random, lives.promised
        self._now_ms = lives.node.clock.now_ms
        self.open_logs: dict[int, Partition] = {}
        self.closed_logs = set(range(len(self.promised)))
        """The logs that are not open, and that no task opens or deletes."""
        self.tasks: list[asyncio.Task[None]] = []
        self.logs = LogDirs(
            live=LiveSettings(lives.node.settings, MetadataStore()),
            disk=disk,
            clock=lives.node.clock,
            probe=NullProbe(),
            now=lives.world.loop.time,
            new_id=lambda: self.random.randbytes(16),
            isr_may_change=lambda _: None,
            went_offline=lambda: None,
            on_all_failed=lambda _: None,
        )
        [self.directory] = self.logs._dirs
        disk.is_checkpointing = self.directory.checkpointer._turn.locked

    def note(self) -> None:
        for at, partition in self.open_logs.items():
            self.promised[at].note(partition.log)

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self.tasks.append(asyncio.create_task(self.lives.guarded(work)))
        return self.tasks[-1]

    # Logs that come and go

    async def open(self, at: int) -> None:
        """The caller has taken the log out of `closed_logs`."""
        promised = self.promised[at]
        if promised.is_leaving and not self.logs.holds(promised.key):
            promised = self.promised[at] = Promised(key=promised.key, topic=promised.topic)
        try:
            partition = await self.logs.open(promised.key, promised.topic)
        except StorageError:
            self.closed_logs.add(at)
            raise
        if self.directory.failed is not None:
            return
        promised.is_leaving = promised.is_changing = False
        self.lives.compare(promised, partition.log)
        self.open_logs[at] = partition
        if partition.log.corruption is not None:
            self.lives.actions["damaged log"] += 1
            await self.create_again(at, self.remove(at), keeps_id=True)
        else:
            self.change_role(at)

    def remove(self, at: int) -> Partition:
        partition = self.open_logs.pop(at)
        self.promised[at].note(partition.log)
        self.promised[at].is_leaving = True
        self.promised[at].saved_start = 0  # the next checkpoint leaves this log out
        partition.leave()
        return partition

    async def create_again(self, at: int, partition: Partition, *, keeps_id: bool) -> None:
        if partition.log.corruption:
            state = PartitionState(index=0, replicas=(OTHER, OWN), isr=(OTHER,), leader=OTHER)
            await self.logs.set_aside(partition.topic_partition, state)
        else:
            await self.logs.delete(partition)
        if self.directory.failed is not None:
            return
        key, topic = self.promised[at].key, self.promised[at].topic
        if not keeps_id:
            topic = replace(topic, topic_id=TopicId(key.topic_id[:8] + self.random.randbytes(8)))
        self.promised[at] = Promised(key=TopicIdPartition(topic.topic_id, key.partition), topic=topic)
        self.lives.actions["partition created again" if keeps_id else "topic created again"] += 1
        await self.open(at)

    def change_role(self, at: int, *, leads: bool | None = None) -> None:
        partition, leads = self.open_logs[at], self.random.random() < 0.5 if leads is None else leads
        self.lives.epoch += 1
        replicas = (OWN,) if leads else (OTHER, OWN)
        state = PartitionState(
            index=partition.topic_partition.partition,
            replicas=replicas,
            isr=replicas,
            leader=replicas[0],
            leader_epoch=LeaderEpoch(self.lives.epoch),
        )
        if leads:
            partition.lead(state, min_insync_replicas=1)
        else:
            partition.follow(state)

    # Records

    def append(self, at: int, size_bytes: int) -> None:
        partition, promised, random = self.open_logs[at], self.promised[at], self.random
        log, now_ms, records = partition.log, self._now_ms(), bytearray()
        first = log.log_end_offset
        for offset in range(first, first + (1 if partition.is_leader else random.randint(1, 2))):
            key = b"%d" % random.randrange(4)
            batch = encode_records([(key, random.randbytes(8) * (1 + size_bytes // 8), now_ms, ())])
            produced = bytes(batch)
            stamp(batch, 0, offset, partition.leader_epoch)
            promised.batches[offset] = Batch(key, bytes(batch))
            records += produced if partition.is_leader else batch
        if partition.is_leader:
            try:
                partition.append(memoryview(records), partition.leader_epoch, True, now_ms)
            except ApiError as error:
                raise StorageError(str(error)) from error
            partition.waiting_commits.add(first, self._answered, (promised, first))
        else:
            try:
                log.append_as_follower(bytes(records), now_ms=now_ms)
            except StorageError as error:
                partition.write_failed(error)
                raise
            self.directory.writer.request(partition)
            partition.set_follower_watermark(Offset(log.flushed_offset - random.randrange(8)))
        self.lives.appended += log.log_end_offset - first

    def append_unsynced(self, at: int) -> None:
        """As a Produce with acks=1."""
        partition, promised, now_ms = self.open_logs[at], self.promised[at], self._now_ms()
        if not partition.is_leader:
            return
        state, key = partition.appender, b"%d" % self.random.randrange(4)
        batch, offset = encode_records([(key, self.random.randbytes(8), now_ms, ())]), state.log_end_offset
        stamp(batch, 0, offset, partition.leader_epoch)
        promised.batches[offset] = Batch(key, bytes(batch))
        try:
            state.append_checked(BatchCursor(memoryview(batch)), 0, len(batch), state.leader_epoch, now_ms, False)
        except StorageError as error:
            partition.write_failed(error)
            raise
        append_rules.announce(state, partition, len(batch), 1)
        promised.written = offset + 1
        self.lives.appended += 1

    def read(self, at: int) -> None:
        """A fetch near the end of the log gets what was appended (W6)."""
        partition, promised = self.open_logs[at], self.promised[at]
        log, end = partition.log, partition.log.log_end_offset
        offset = max(log.log_start_offset, end - self.random.choice([1, 1, 2, 9]))
        try:
            read = log.reads.read(Offset(offset), max_bytes=1 << 20, end=end)
        except CorruptionError as error:
            self.lives.violate(f"W6: {error}")
            return
        except StorageError as error:
            partition.take_offline(error)
            raise
        if read is not None and offset < end:
            newest = promised.batches.get(end - 1)
            reaches_end = read.next_offset == end and (newest is None or read.records.endswith(newest.content))
            if not (reaches_end or read.ends_segment or log.config.compacts):
                self.lives.violate(f"W6: a read of {log} from {offset} ends at {read.next_offset}, and not at {end}")

    def check_memory(self) -> None:
        used = sum(len(each.appender.segment.tail.content) for each in self.open_logs.values())
        if used > self.lives.node.settings.log.journal_bytes // 2:
            self.lives.violate(f"W7: the write cache takes {used} bytes")

    def _answered(self, token: tuple[Promised, int], code: ErrorCode) -> None:
        if code is ErrorCode.NONE and self.disk.process.alive:
            token[0].acknowledge(token[1] + 1)

    def truncate(self, at: int, *, restarts: bool) -> None:
        partition, promised = self.open_logs[at], self.promised[at]
        log = partition.log
        self.change_role(at, leads=False)
        promised.note(log)
        start, end = log.log_start_offset, log.log_end_offset
        lowest = min(end, max(start, end - 6, promised.committed if log.config.compacts else 0))
        offset = self.random.choice([start, end + 3]) if restarts else self.random.randint(lowest, end)
        if offset == end:
            return
        restarts, before = restarts or offset == start, dict(promised.batches)
        cut_before = promised.cut
        promised.truncate(0 if restarts else offset)
        promised.is_changing, promised.cut = True, offset
        self.lives.tell(f"{promised} {'restarts' if restarts else 'is truncated'} at {offset}")
        try:
            (log.truncation.truncate_fully_and_start_at if restarts else log.truncation.truncate_to)(Offset(offset))
        except StorageError as error:
            if log.offline is None:
                promised.batches, promised.is_changing, promised.cut = before, False, cut_before
                self.directory.writer.request(partition)
            else:
                partition.device_failed(error)
            raise
        partition.truncated()
        if restarts:
            promised.truncated.clear()
        promised.is_changing = False
        self.lives.actions["restart of a log" if restarts else "truncation"] += 1

    async def compact(self, at: int, partition: Partition) -> None:
        log = partition.log
        try:
            cleaned = await log.cleanup.clean(
                high_watermark=partition.high_watermark,
                now_ms=self._now_ms(),
                workers=LoopWorkers(),
                key_map_bytes=1 << 12,
            )
        except StorageError as error:
            partition.write_failed(error)
            raise
        if cleaned is not None and self.open_logs.get(at) is partition and log.offline is None:
            self.lives.actions["compaction"] += 1
            self.promised[at].note(log)
            self.lives.compare(self.promised[at], log)

    async def delete_records(self, at: int, partition: Partition) -> None:
        if self.open_logs.get(at) is not partition:
            return
        promised = self.promised[at]
        partition.log.cleanup.advance_log_start(Offset(partition.high_watermark - self.random.randrange(3)))
        start = partition.log.log_start_offset
        await self.logs.save_log_starts([partition])
        # DeleteRecords fails if the replica has gone offline meanwhile.
        if self.open_logs.get(at) is partition and partition.offline is None:
            promised.saved_start = max(promised.saved_start, start)
            self.lives.actions["DeleteRecords"] += 1

    async def stop(self) -> None:
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)
        for partition in self.open_logs.values():
            partition.close()
        await self.logs.close(broker_epoch=BrokerEpoch(1))
