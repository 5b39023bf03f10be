"""What a partition needs of the object store. `services.tiering` implements it.

Every method that meets a failing store raises ApiError with KAFKA_STORAGE_ERROR, which clients retry (O7).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.storage.read.lookup import Found
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.replica.producers import ProducerTable


class RemoteTier[Partition](Protocol):
    """`Partition` is a parameter, because its module imports this one."""

    @property
    def fetch_wait_s(self) -> float:
        """How long a fetch waits for a download."""
        ...

    def read(
        self, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset, wake: Callable[[], None]
    ) -> ReadResult | None:
        """Read from an offset within the head, as `PlannedRead.read_cached`.

        None means that a download is needed. It goes on by itself, and `wake` is called when another try makes sense.
        """
        ...

    async def read_cold(
        self, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset, min_one: bool = True
    ) -> ReadResult:
        """As `LogReads.read_cold`, from the tier that has the offset. It waits for the store."""
        ...

    async def find(self, partition: Partition, timestamp_ms: int, *, end: Offset, floor_ms: int = -1) -> Found | None:
        """The first record within the head and below `end` that reaches the timestamp. For MAX_TIMESTAMP, the first of
        those with the largest timestamp, if it reaches `floor_ms`. May also raise REQUEST_TIMED_OUT.
        """
        ...

    def epochs(self, partition: Partition) -> EpochHistory | None:
        """The leader epochs within the head, if they are in memory."""
        ...

    def producers_after(self, partition: Partition, offset: Offset) -> ProducerTable | None:
        """The producers at the end of a chunk, at or after `offset`. None until they are downloaded. It never raises."""
        ...

    async def raise_start(self, partition: Partition, offset: Offset, epoch: LeaderEpoch | None = None) -> None:
        """Delete the records below `offset` in both tiers, as the leader. That needs the controller, but not the store.

        Raises:
            ApiError: NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT.
        """
        ...
