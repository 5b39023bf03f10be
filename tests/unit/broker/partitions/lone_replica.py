"""One replica of node 1 on a disk in memory, without a broker around it."""

import pytest

from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.replication.progress import on_replica_fetch
from raftkafka.metadata.image import PartitionState
from raftkafka.model.errors import ApiError
from raftkafka.settings.values import FlushPolicy
from raftkafka.storage.replica.uncommitted import Backlog
from tests.unit.storage.cleanup.scripted import LOGS, NOW_MS, scripted


def state(replicas=(1, 2, 3), **fields):
    """Unless `fields` differ, node 1 leads and all replicas are in sync."""
    return PartitionState(**{"index": 0, "replicas": replicas, "isr": replicas, "leader": 1, **fields})


def refusal(write, *arguments, **options):
    with pytest.raises(ApiError) as refused:
        write(*arguments, **options)
    return refused.value.code


class Heard(list):
    """A waiting fetch: the urgency of each notification."""

    __hash__ = object.__hash__

    def news(self, *, urgent):
        self.append(urgent)


class LoneReplica:
    """`told` has what the rest of the node has heard: "sync", "isr", "unfit" or "device"."""

    def __init__(self, files, *, topic="orders", policy=FlushPolicy.OS, high_watermark=0, **options):
        self.files, self.log, self.disk = files, files.log, files.disk
        self.told = []
        self.backlog = Backlog()
        self.space = DiskSpace(self.disk, "/data", changed=lambda: None)
        self.partition = Partition(
            log=self.log,
            topic=topic,
            node_id=1,
            flusher=self,
            flush_policy=policy,
            high_watermark=high_watermark,
            now=lambda: 0.0,
            lag_time_max_s=30.0,
            isr_may_change=lambda _: self.told.append("isr"),
            went_offline=lambda: self.told.append("unfit"),
            device_failed=lambda *_: self.told.append("device"),
            space=self.space,
            backlog=self.backlog,
            **options,
        )

    def request(self, partition):
        self.told.append("sync")

    def lead(self, replicas=(1, 2, 3), *, least=1, **fields):
        self.partition.lead(state(replicas, **fields), min_insync_replicas=least)

    def follow(self, replicas=(1, 2, 3), *, leader=2, **fields):
        self.partition.follow(state(replicas, leader=leader, **fields))

    def append(self, *, epoch=-1, needs_isr=False, **options):
        return self.partition.append(LOGS.batch(b"v"), epoch, needs_isr, NOW_MS, **options)

    def copy(self):
        """A batch that continues the log, as a link brings it."""
        return LOGS.fetched(self.log.log_end_offset, self.partition.leader_epoch, b"v")

    def fetched(self, node, offset, **options):
        on_replica_fetch(self.partition, node, fetch_offset=offset, flushed_offset=offset, broker_epoch=1, **options)

    def watch(self, *, follower=False):
        heard = Heard()
        self.partition.waiting_fetches.join(heard, follower=follower)
        return heard

    def await_commit(self, offset):
        codes = []
        self.partition.waiting_commits.add(offset, list.append, codes)
        return codes


async def replica(script="", *, start=0, **options):
    """Its log has the batches of `script` from the offset `start` on, in leader epoch 0."""
    files = await scripted(script)
    files.log.cleanup.advance_log_start(start)
    return LoneReplica(files, **options)
