"""A replica of node 1 on an in-memory disk, without a broker around it. The test sets its role."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.replication.progress import on_replica_fetch
from raftkafka.metadata.image import PartitionState
from raftkafka.record.build import encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes, stamp
from raftkafka.settings.values import FlushPolicy
from raftkafka.storage.replica.uncommitted import Backlog
from tests.support.partitions.logs import Logs


class LoneReplica(Partition):
    """`disk_failures` has the errors that would take its whole log directory offline."""

    @classmethod
    async def open(cls, **config) -> LoneReplica:
        disk, failures = Logs().disk(), []
        replica = cls(
            log=await Logs().open(disk, **config),
            topic="orders",
            node_id=1,
            flusher=SimpleNamespace(request=lambda _: None),
            flush_policy=FlushPolicy.OS,
            high_watermark=0,
            now=asyncio.get_running_loop().time,
            lag_time_max_s=30,
            isr_may_change=lambda _: None,
            went_offline=lambda: None,
            device_failed=lambda _, error: failures.append(error),
            space=DiskSpace(disk, "/data", changed=lambda: None),
            backlog=Backlog(),
        )
        replica.disk, replica.disk_failures = disk, failures
        replica.state = PartitionState(index=0, replicas=(1, 2, 3), isr=(1,), leader=1)
        return replica

    def become(self, **changes) -> None:
        """Take the role that these changes of the partition's state give it."""
        state = replace(self.state, **changes)
        if state.leader == 1:
            self.lead(state, min_insync_replicas=self.min_insync_replicas)
        else:
            self.follow(state)

    def fetched_by(self, node: int) -> None:
        end = self.log.log_end_offset
        on_replica_fetch(self, node, fetch_offset=end, flushed_offset=end, broker_epoch=1)

    def produce(self, *values: bytes, time_ms: int = 1_000) -> None:
        self.append(memoryview(encode_values(values, timestamp_ms=time_ms)), -1, False, 1_000)

    def copy_batch(self, **fields) -> None:
        self.log.append_as_follower(stored_batch(self.log.log_end_offset, **fields), now_ms=1_000)


def stored_batch(offset: int, *, count: int = 1, epoch: int = 0, opens_transaction: bool = False) -> bytes:
    producer = {"producer_id": 7, "producer_epoch": 0, "base_sequence": 0} if opens_transaction else {}
    batch = encode_values([b"value"] * count, timestamp_ms=1_000, **producer)
    if opens_transaction:
        set_attributes(batch, 0, TRANSACTIONAL)
    stamp(batch, 0, offset, epoch)
    return bytes(batch)
