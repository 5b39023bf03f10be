"""A node that leads partitions and answers Produce, and the changes that happen to a partition between two requests."""

from __future__ import annotations

import asyncio
import resource
from contextlib import ExitStack, asynccontextmanager, chdir, contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from unittest.mock import Mock

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.broker.partitions.mirror_rules import write_refusal
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce.producing import Producing
from raftkafka.broker.replication.progress import on_replica_fetch
from raftkafka.coordinators.transactions.verifying import Verifier
from raftkafka.handlers.apis.produce import ProduceHandler
from raftkafka.metadata.image import PartitionState
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.record.build import encode_values
from raftkafka.settings.values import FlushPolicy
from raftkafka.storage.replica.uncommitted import Backlog
from tests.support.partitions.logs import Logs
from tests.support.partitions.random_batches import NOW_MS
from tests.support.partitions.random_batches import state as state_of_log

TOPIC_ID = Logs.KEY.topic_id
NOT_LEADER, STORAGE_ERROR = ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.KAFKA_STORAGE_ERROR


class UnsyncedDisk(OsDisk):
    def sync_dir(self, path):
        pass

    def write_atomic(self, path, content):
        Path(path).write_bytes(content)


class Watcher:
    def __init__(self):
        self.heard = set()

    def news(self, *, urgent):
        self.heard.add(urgent)


class Coordinator:
    """A verifier that answers with `code`: within the call if it `is_local`, and otherwise once `gate` is set."""

    def __init__(self):
        self.code, self.is_local, self.gate = ErrorCode.NONE, True, asyncio.Event()
        self.asked = 0

    def admit_at_once(self, partitions, transactional_id, producer):
        return self.is_local and not self.code and not self._answer(partitions, producer)

    async def admit(self, partitions, transactional_id, producer, *, adds):
        if not partitions:
            return ErrorCode.NONE
        if not self.is_local:
            await self.gate.wait()
        return self._answer(partitions, producer)

    def _answer(self, partitions, producer):
        self.asked += 1
        for each in () if self.code else partitions:
            each.log.producers.allow(*producer)
        return self.code

    dismiss = staticmethod(Verifier.dismiss)


class Node:
    """Node 1 with a handler and partitions on real files. It is their flusher, and syncs only when a test says so."""

    def __init__(self, policy, disk=None, directory="."):
        self.policy, self.directory = policy, directory
        self.replicas, self.backlog, self.disk = ReplicaTable(), Backlog(), disk or UnsyncedDisk()
        self.partitions, self.watchers, self.answers, self.to_flush = [], [], [], {}
        self.has_lease, self.cleanups = True, ExitStack()
        self.coordinator, self.quotas = Coordinator(), SimpleNamespace(active=False)
        self.store = SimpleNamespace(image=SimpleNamespace(partition=lambda key: PartitionState(**_ALONE)))
        self.use()

    def use(self, **changes):
        """Replace arguments of `Producing`, for the connections that follow."""
        parts = {"replicas": self.replicas, "store": self.store, "verifier": self.coordinator, "quotas": self.quotas}
        rules = {"clock": SimpleNamespace(now_ms=lambda: NOW_MS), "has_lease": lambda: self.has_lease, "permits": None}
        self.handler = ProduceHandler(Producing(**parts | rules | changes))

    async def add(self, config):
        logs = Logs()
        logs.KEY = TopicIdPartition(TOPIC_ID, len(self.partitions))
        self.disk.make_dir(path := f"{self.directory}/{len(self.partitions)}")
        partition = Partition(
            log=await logs.open(self.disk, path, **config),
            topic="orders",
            node_id=1,
            flusher=self,
            flush_policy=self.policy,
            high_watermark=0,
            now=lambda: 0.0,
            lag_time_max_s=1.0,
            isr_may_change=lambda _: None,
            went_offline=lambda: None,
            device_failed=lambda *_: None,
            space=Mock(refusal=None),
            backlog=self.backlog,
        )
        partition.space.refusal = None
        self.partitions.append(partition)
        self.replicas.add(partition)
        lead(partition)

    def request(self, partition):
        self.to_flush[partition.topic_partition.partition] = None

    def produce(self, rows, acks=1):
        context = RequestContext(listener="", client_address="")
        answer = self.handler(context, Produce(acks=acks, timeout_ms=60_000, partitions=tuple(rows)))
        self.answers.append(answer or context.unanswered)
        return answer

    def plain_rows(self, value=b"v"):
        return [row(at, encode_values([value], timestamp_ms=NOW_MS)) for at in range(len(self.partitions))]

    def state(self):
        answers = [each.done() and each.result() if asyncio.isfuture(each) else each for each in self.answers]
        watchers = [each.heard for each in self.watchers]
        return answers, watchers, [*self.to_flush], self.backlog.appends, [*map(state_of, self.partitions)]


_ALONE = {"index": 0, "replicas": (1,), "isr": (1,), "leader": 1}


@asynccontextmanager
async def running(count, policy=FlushPolicy.OS, **config):
    node = Node(policy)
    # Relative paths are equal in every run, and the jitter of a roll depends on the path.
    with TemporaryDirectory() as directory, chdir(directory):
        for _ in range(count):
            await node.add(config)
        for _ in range(2):
            node.produce(node.plain_rows())
        try:
            yield node
        finally:
            node.cleanups.close()
            for each in node.partitions:
                each.log.close(to_be_deleted=True)
            node.disk.close()


def row(index, records, **fields):
    return ProducePartition(topic_id=TOPIC_ID, partition=index, records=memoryview(records), **fields)


def next_state(partition, **fields):
    before = partition.state or PartitionState(**_ALONE)
    epoch = max(partition.leader_epoch, partition.log.epochs.latest) + 1
    return replace(before, **{"leader_epoch": epoch, "partition_epoch": before.partition_epoch + 1} | fields)


def lead(partition, least=1, **fields):
    partition.lead(next_state(partition, **fields), min_insync_replicas=least)


def state_of(partition):
    leader, log = partition.leader, partition.log
    return (
        state_of_log(log),
        (
            log.appender.bytes_in,
            log.appender.records_in,
            partition.high_watermark,
            len(partition.waiting_commits),
            len(partition.waiting_fetches),
        ),
        leader and (log.appender.replicated_offset, log.flushed_offset),
        (type(partition.offline), type(log.offline), log.appender.wants_sync, log._segments.active.file.size),
    )


@contextmanager
def files_up_to(size):
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, limits[1]))  # Python ignores SIGXFSZ
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)


def change(rng, node):
    """One of the things that happen to a partition between two requests."""
    partition = rng.choice(node.partitions)
    log, leader, choice = partition.log, partition.leader, rng.random()
    replicas = rng.choice([(1,), (1,), (1, 2)])
    if choice < 0.2 and partition.offline is None:
        same = {"leader_epoch": partition.leader_epoch} if leader is not None and rng.random() < 0.5 else {}
        isr, elr = rng.choice([replicas, (1,)]), (2,) * (rng.random() < 0.1)
        lead(partition, rng.choice([1, 1, 2]), replicas=replicas, isr=isr, elr=elr, **same)
    elif choice < 0.24:
        partition.follow(next_state(partition))
    elif choice < 0.25:
        rng.choice([partition.take_offline, log.take_offline])(StorageError("gone"))
    elif choice < 0.3:
        log.reconfigure(replace(log.config, message_max_bytes=rng.choice([100, 1_000, 1_000])))
    elif choice < 0.4 and (file := log._segments.active.file).descriptor >= 0:
        node.disk.open_files.closed(file)
        file.rest()
    elif choice < 0.6:
        node.watchers.append(Watcher())
        partition.waiting_fetches.join(node.watchers[-1], follower=rng.random() < 0.3)
    elif choice < 0.8 and leader is not None:
        offset = rng.randint(partition.high_watermark, log.log_end_offset)
        on_replica_fetch(partition, 2, fetch_offset=offset, flushed_offset=offset, broker_epoch=1)
    else:
        node.to_flush.pop(partition.topic_partition.partition, None)
        files, end = partition.files_to_sync()
        partition.on_flushed(end, files)


def _damage_log(node, partition):
    partition.appender.corruption = CorruptionError("damaged")


def _make_internal(node, partition):
    partition.topic = OFFSETS_TOPIC
    partition.appender.read_only = write_refusal(partition.topic, partition.mirror)


REFUSALS = {
    "follows": (lambda node, each: each.follow(next_state(each)), NOT_LEADER),
    "left": (lambda node, each: each.leave(), NOT_LEADER),
    "closed": (lambda node, each: each.close(), NOT_LEADER),
    "removed": (lambda node, each: node.replicas.remove(each.topic_partition), NOT_LEADER),
    "no lease": (lambda node, each: setattr(node, "has_lease", False), NOT_LEADER),
    "new epoch": (lambda node, each: lead(each), ErrorCode.FENCED_LEADER_EPOCH),
    "small ISR": (
        lambda node, each: lead(each, 2, replicas=(1, 2), leader_epoch=each.leader_epoch),
        ErrorCode.NOT_ENOUGH_REPLICAS,
    ),
    "offline": (lambda node, each: each.take_offline(StorageError("gone")), STORAGE_ERROR),
    "log offline": (lambda node, each: each.log.take_offline(StorageError("gone")), STORAGE_ERROR),
    "log damaged": (_damage_log, STORAGE_ERROR),
    "internal": (_make_internal, ErrorCode.INVALID_TOPIC_EXCEPTION),
    "smaller limit": (
        lambda node, each: each.appender.configure(replace(each.log.config, message_max_bytes=10)),
        ErrorCode.MESSAGE_TOO_LARGE,
    ),
    "no due time": (
        lambda node, each: each.appender.configure(replace(each.log.config, schedule_target="mails")),
        ErrorCode.INVALID_RECORD,
    ),
}
