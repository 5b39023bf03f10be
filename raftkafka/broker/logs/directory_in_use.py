"""An open log directory, as its own parts see it. `log_dir.OpenLogDir` implements it."""

from __future__ import annotations

from contextlib import AbstractContextManager
from typing import Protocol

from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.errors import StorageError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.storage.directory.log_directory import LogDirectory


class DirectoryInUse(Protocol):
    directory: LogDirectory
    space: DiskSpace
    found: dict[TopicIdPartition, str]
    partitions: dict[TopicIdPartition, Partition]
    failed: StorageError | None

    def lacks(self, key: TopicIdPartition) -> bool: ...

    async def sync_state(self) -> None: ...

    def using_device(self) -> AbstractContextManager[None]: ...

    def taking_offline(
        self, failures: type[StorageError], *, unless: type[StorageError] | tuple[()] = ()
    ) -> AbstractContextManager[None]: ...
