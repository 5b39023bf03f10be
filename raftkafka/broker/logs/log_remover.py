"""Takes logs out of use: deletes those that are no longer needed, and sets aside those that are damaged or in doubt.

A stray is a log that the cluster's metadata does not assign to this broker. Invariant: a log is deleted only if
it was written in the cluster's own history (docs/design/recovery.md). Any other log is set aside, which keeps its
files.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.directory_table import DirectoryTable
from raftkafka.broker.logs.found_logs import is_wanted
from raftkafka.broker.logs.history_files import HistoryFiles
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.logs.reporting import PassProblems, run_long_step
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.errors import (
    CorruptionError,
    StorageError,
)
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.log")

STRAYS_AT_ONCE: Final = 32
"""Logs that are deleted concurrently share the device's commits."""


class LogRemover:
    """Removes logs from all of a node's directories. A stray that cannot be deleted is a problem of the node."""

    def __init__(
        self, table: DirectoryTable, *, history: HistoryFiles, node_id: NodeId, new_id: Callable[[], bytes]
    ) -> None:
        self._table = table
        self._history = history
        self._node_id = node_id
        self._new_id = new_id
        self._undeleted = PassProblems(TaskKind.REPLICA_LOG)

    async def delete(self, partition: Partition) -> None:
        """Remove the log of a partition permanently, or set it aside if it may belong to another history.

        Raises:
            StorageError: the deletion failed. If the directory is offline now, its next start removes what is left.
                Otherwise `delete_strays` removes it.
        """
        opened = self._let_go(partition)
        opened.unfinished[partition.topic_partition] = partition.topic
        await opened.before_removal(partition)
        path = opened.directory.partition_path(partition.topic, partition.topic_partition.partition)
        partition.log.close(to_be_deleted=True)
        with opened.using_device():
            if self._history.is_proven(opened, partition.topic_partition):
                await self._delete_directory(opened, path)
            else:
                self._keep_stray(opened, partition.topic_partition, partition.topic)
        del self._table.dir_of[partition.topic_partition], opened.unfinished[partition.topic_partition]
        _log.debug("%s: deleted", partition)

    async def _delete_directory(self, opened: OpenLogDir, path: str) -> None:
        discarded = await opened.directory.discard(path, unique=self._new_id())
        await run_long_step(partial(opened.directory.remove, discarded))

    def _let_go(self, partition: Partition) -> OpenLogDir:
        """Forget a partition, but keep its location until the log is removed. A later log of the same name inherits
        nothing.
        """
        opened = self._table.dir_of[partition.topic_partition]
        opened.partitions.pop(partition.topic_partition, None)
        opened.found.pop(partition.topic_partition, None)
        opened.copies.forget(partition.topic_partition)
        return opened

    async def set_aside(self, key: TopicIdPartition, state: PartitionState) -> None:
        """Take a damaged log out of use, whether it is open or not. The next `open` creates an empty one.

        Its files are kept, unless the disk has too few free bytes for both logs. After a StorageError, call it again.
        """
        opened = self._table.dir_of[key]
        partition = opened.partitions.pop(key, None)
        if partition is not None:
            opened.found[key] = partition.topic
            opened.damaged[key] = CorruptionError(str(partition.offline))
            await opened.before_removal(partition)
            partition.log.close(to_be_deleted=True)
        if key not in opened.found:
            return  # its creation has failed
        if not opened.is_there():  # its files may only have seemed lost, and return with their disk
            raise StorageError(f"the log directory {opened.directory.path} is offline: {opened.failed}")
        topic = opened.found[key]
        with opened.using_device():
            kept = opened.directory.set_aside(opened.directory.partition_path(topic, key.partition))
        del self._table.dir_of[key], opened.found[key], opened.damaged[key]
        _log.warning(
            "%s-%d: the damaged log is kept in %s, a new one is fetched from the leader. Keep it until this replica "
            "is in sync: if the leader's log proves damaged too, `rk log repair --from` takes records from it",
            topic,
            key.partition,
            kept,
        )
        await opened.copies.add(key, kept, state)

    async def delete_strays(self, image: Image) -> None:
        """Delete the logs that the image does not assign to this broker: those found at the start, and unfinished ones."""
        for opened in self._table.online():
            with suppress(StorageError):
                await opened.checkpointer.replay()  # some strays are kept
            strays = await in_slices(self._strays, opened, image)
            for start in range(0, len(strays), STRAYS_AT_ONCE):
                if opened.failed is None:
                    some = strays[start : start + STRAYS_AT_ONCE]
                    deletions = [self._delete_stray(opened, key, topic) for key, topic in some]
                    # Wait for all of them, or a retry would meet a deletion in progress.
                    for error in filter(None, await asyncio.gather(*deletions, return_exceptions=True)):
                        raise error
            if opened.failed is None:
                with suppress(StorageError), opened.using_device():
                    await run_long_step(opened.directory.finish_deletions)
            # A stray that could not be set aside must stay unproven, or the next pass would delete it.
            if all(self._history.is_proven(opened, key) for key in opened.unfinished):
                self._history.settle(opened)
        self._undeleted.end_pass()

    async def delete_predecessor(self, key: TopicIdPartition, topic: str) -> None:
        """Delete the log of a deleted topic of this name, which the start has found. The image must be current.

        The new log takes its folder, and sets aside whatever is still there. Only the checksummed state proves that the
        log is another topic's, and not this one's with a damaged id.
        """
        name = (topic, int(key.partition))
        for opened in self._table.online():
            old = opened.found_by_name.get(name, key)
            if old == key or old not in opened.found or old in opened.partitions:
                continue
            listed = None if opened.directory.state_file is None else opened.directory.state.logs.get(name)
            if listed is not None and listed.topic_id == old.topic_id and self._history.is_proven(opened, old):
                await self._delete_stray(opened, old, topic)

    async def _delete_stray(self, opened: OpenLogDir, key: TopicIdPartition, topic: str) -> None:
        opened.found.pop(key, None)
        opened.damaged.pop(key, None)
        opened.copies.forget(key)
        opened.unfinished[key] = topic
        try:
            with opened.using_device():
                await self._clear_away(opened, key, topic)
        except StorageError as error:
            if opened.failed is None:
                cause = f"it cannot be deleted, and a restart of the node tries again: {error}"
                self._undeleted.note(f"the unneeded log of {topic}-{key.partition}", cause)
            return
        del opened.unfinished[key]
        self._table.dir_of.pop(key, None)
        runner.progressed()

    async def _clear_away(self, opened: OpenLogDir, key: TopicIdPartition, topic: str) -> None:
        if opened.directory.has(topic, key):
            if key in opened.disputed or not self._history.is_proven(opened, key):
                self._keep_stray(opened, key, topic)
                return
            _log.info(
                "%s-%d: deleting the log, the partition is no longer assigned to this broker", topic, key.partition
            )
            await self._delete_directory(opened, opened.directory.partition_path(topic, key.partition))

    @staticmethod
    def _keep_stray(opened: OpenLogDir, key: TopicIdPartition, topic: str) -> None:
        kept = opened.directory.set_aside(opened.directory.partition_path(topic, key.partition))
        _log.warning(
            "%s-%d is not assigned to this broker, but %s: the log is kept in %s; remove it if its records are not needed",
            topic,
            key.partition,
            "its topic id may be damaged" if key in opened.disputed else "may belong to another history of the cluster",
            kept,
        )

    def _strays(self, opened: OpenLogDir, image: Image) -> list[tuple[TopicIdPartition, str]]:
        logs = {**opened.found, **opened.unfinished}
        return [
            (key, topic)
            for key, topic in sliced(logs.items())
            if key not in opened.partitions and not is_wanted(image, key, self._node_id)
        ]
