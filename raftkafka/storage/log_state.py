"""The state of one partition's log, which all parts of `log.Log` share. Layer 2."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Final

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.ports.disk import Disk
from raftkafka.replica.aborted import AbortedTransactions
from raftkafka.replica.epochs import EpochHistory
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.append import kernels
from raftkafka.storage.append.tail import LogTail
from raftkafka.storage.cleanup.compaction import Compactor
from raftkafka.storage.config import LogConfig
from raftkafka.storage.epoch_file import EpochFile
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers.state import ProducerState
from raftkafka.storage.read.reader import LogReader
from raftkafka.storage.recovery.recover import Recovered, save_sparse_mark
from raftkafka.storage.segment.open_segments import OpenSegments
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments

NO_SYNC_LIMIT: Final = 1 << 63


class LogState:
    """The attributes of a log, and the steps that several of its parts take."""

    __slots__ = ("__dict__",)  # see `Log.__slots__`

    def __init__(
        self,
        disk: Disk,
        directory: str,
        *,
        topic_partition: TopicIdPartition,
        topic: str,
        config: LogConfig,
        recovered: Recovered,
        open_segments: OpenSegments | None = None,
    ) -> None:
        self.topic_partition = topic_partition
        self.topic = topic
        self.directory = directory
        self.config = config
        self.epochs: EpochHistory = recovered.epochs
        self.log_start_offset: Offset = recovered.log_start_offset
        self.flushed_offset: Offset = recovered.flushed_offset
        self.corruption: CorruptionError | None = recovered.corruption
        self._corrupt_from: int = recovered.corrupt_from
        self._disk = disk
        self._segments = Segments(
            disk, directory, config, recovered.segments, sparse=recovered.sparse, open_segments=open_segments
        )
        self._has_sparse_mark = recovered.has_sparse_mark
        self.log_end_offset: Offset = Offset(self._segments.active.next_offset)
        """The offset of the next record. Read-only. It is an attribute because every request reads it several times."""
        self.wants_sync = self._segments.wants_sync
        """True if, as of the last append or sync, the log should be synced even though no request waits for it."""
        self.tail: LogTail | None = None
        """It gets a copy of each append. The partition sets it while it leads followers, so it never sees a truncation."""
        self._sync_limit = NO_SYNC_LIMIT
        self._has_recovery_limit = recovered.has_recovery_limit
        self._epoch_file = EpochFile(disk, directory, recovered.epochs, unsaved_from=recovered.epochs_unsaved_from)
        self._producers = ProducerState(disk, directory, recovered.producers, recovered.snapshots, recovered.aborted)
        self.producers: ProducerTable = recovered.producers
        """The state of the idempotent producers of this log. Read-only."""
        self._kernels = kernels.chosen()
        self._segments.before_roll = self._save_aborted
        self._segments.has_full_abort_index = partial(abort_index.is_full, recovered.aborted)
        self._failure: StorageError | None = None
        self._half_cut = False
        self._is_closed = False
        self._prepared: tuple[Offset, ProducerTable] | None = None
        """The offset of the next truncation, and the producers below it."""
        self._reader = LogReader(disk, self._segments, self.epochs)
        self._segments.on_replaced = self._reader.forget
        self.is_retention_put_off = False
        """A retention check has met a running compaction."""
        self.compactor = Compactor(
            disk,
            directory,
            self._segments,
            self.epochs,
            config,
            cleaned_until=recovered.cleaned_until,
            aborted=recovered.aborted,
            before_swap=self._before_swap,
        )

    def __str__(self) -> str:
        return f"{self.topic}-{self.topic_partition.partition}"

    @property
    def size_bytes(self) -> int:
        return self._segments.size_bytes

    @property
    def segment_count(self) -> int:
        return len(self._segments)

    @property
    def last_append_ms(self) -> int:
        """When the active segment was last written, or -1."""
        return self._segments.active.last_append_ms

    @property
    def aborted(self) -> AbortedTransactions:
        """The aborted transactions, which `read_committed` consumers skip. Read-only."""
        return self._producers.aborted

    @property
    def offline(self) -> StorageError | CorruptionError | None:
        """Why the log refuses appends, None when it does not."""
        return self._failure or self.corruption

    def reconfigure(self, config: LogConfig) -> None:
        """Use `config` from now on. Existing segments do not change."""
        self.config = config
        self._segments.reconfigure(config)
        self.compactor.reconfigure(config)

    def _take_snapshot(self) -> None:
        self._producers.take_snapshot([segment.base_offset for segment in self._segments])

    def _save_aborted(self, segment: Segment) -> None:
        abort_index.save(
            self._disk, self.directory, self.aborted, base_offset=segment.base_offset, next_offset=segment.next_offset
        )

    def _before_swap(self, group: Sequence[Segment]) -> None:
        """Called before compaction replaces `group` with one segment."""
        abort_index.save(
            self._disk,
            self.directory,
            self.aborted,
            base_offset=group[0].base_offset,
            next_offset=group[-1].next_offset,
        )
        self._allow_gaps()

    def _allow_gaps(self) -> None:
        """Durably mark the log as sparse before its first gap, so recovery accepts gaps under any cleanup policy."""
        if not self._has_sparse_mark:
            save_sparse_mark(self._disk, self.directory)
            self._has_sparse_mark = True
        self._segments.sparse = True
