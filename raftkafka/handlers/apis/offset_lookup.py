"""Gives each row of a ListOffsets its result.

Monitors ask for the ends of all partitions. These rows read only the append state, and so few lines of the processor's
cache. `offset_searches` serves the others.
"""

from collections.abc import Callable, Sequence
from typing import Any, Final

from raftkafka.broker.partitions import targets
from raftkafka.broker.partitions.partition import Partition
from raftkafka.handlers.apis.offset_searches import PLACES, by_place, by_time, refusal
from raftkafka.model.api import offsets as api
from raftkafka.model.api.fetch import READ_COMMITTED
from raftkafka.model.compiled import objects
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_NODE, NO_TIMESTAMP, PartitionIndex, TopicId
from raftkafka.model.slices import pause, sliced_sparsely
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.replica import append_rules
from raftkafka.storage.replica.append_state import AppendState

_LATEST: Final = api.LATEST
_MAX_TIMESTAMP: Final = api.MAX_TIMESTAMP
_NONE: Final = ErrorCode.NONE
_Row: Final = api.ListOffsetsPartitionResponse


class OffsetLookup:
    """The lookups of one request. They may pause, and raise HeavySearchError or RemoteSearchError."""

    def __init__(
        self,
        by_topic: targets.ByTopic,
        why_absent: Callable[[TopicId, PartitionIndex], ErrorCode],
        context: RequestContext,
        request: api.ListOffsets,
    ) -> None:
        self._by_topic = by_topic
        self._why_absent = why_absent
        self._is_replica = request.replica_id != NO_NODE and request.replica_id == context.node_id
        self._reads_committed = request.isolation_level == READ_COMMITTED
        self._is_native = context.is_native

    def find_all(self, rows: Sequence[api.ListOffsetsPartition], found: list[api.ListOffsetsPartitionResponse]) -> None:
        """After an exception, `found` has the results of the rows before it."""
        for wanted in sliced_sparsely(rows):
            found.append(self.find(wanted))  # noqa: PERF401

    def find(self, wanted: api.ListOffsetsPartition) -> api.ListOffsetsPartitionResponse:
        timestamp = wanted.timestamp
        if timestamp >= 0 or timestamp == _MAX_TIMESTAMP:
            pause()  # only a search reads the disk, so the other rows share their yield points
        while (target := targets.target_of(self._by_topic, wanted)) is not None:
            state, partition = target
            try:
                return self._find_in(state, partition, wanted, timestamp)
            except LogChangedError:
                continue
            except ApiError as error:
                return refusal(wanted, error.code)
            except (CorruptionError, StorageError) as error:
                partition.take_offline(error)
                return refusal(wanted, ErrorCode.KAFKA_STORAGE_ERROR)
        return refusal(wanted, self._why_absent(wanted.topic_id, wanted.partition))

    def _find_in(
        self, state: AppendState, partition: Partition, wanted: api.ListOffsetsPartition, timestamp: int
    ) -> api.ListOffsetsPartitionResponse:
        append_rules.check_leader(state, wanted.current_leader_epoch)
        if timestamp != _LATEST and timestamp in PLACES:
            return by_place(partition, wanted)
        is_final = self._is_replica or state.high_watermark >= state.serves_from
        if not is_final and (timestamp == _LATEST or state.leader.is_hidden):
            raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE)
        if self._is_replica:
            end = state.log_end_offset
        else:
            end = partition.last_stable_offset if self._reads_committed else state.high_watermark
        if timestamp != _LATEST:
            return by_time(partition, wanted, end, is_final=is_final, is_native=self._is_native)
        row: Any = _Row.__new__(_Row)  # a call of the class would take most of the row's time
        row.topic_id, row.partition, row.error_code = wanted.topic_id, wanted.partition, _NONE
        row.timestamp, row.offset, row.leader_epoch = NO_TIMESTAMP, end, state.leader_epoch
        return objects.untracked(row)  # type: ignore[no-any-return]
