"""A node's part in a *cut*, which notes an end for each log such that transactions are whole.

The controller leads all nodes through the steps together. Each node holds back the commits of its transaction coordinator,
notes the high watermarks of the logs that it leads, and then releases the commits and reports.

Invariant (O11): the ends of `__consumer_offsets` and of schedules are noted before all others, and both within the
hold. So no group is ahead of a log, and no schedule counts a record as delivered that its target lacks.
"""

from __future__ import annotations

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.transactions.shard import TransactionShard
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.backup_steps import CutLog, CutLogs, CutLogsResponse, CutStep
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.services.backup.leader.compaction_brake import Brakes


class Cutter:
    """This node's state during one cut."""

    def __init__(self, services: Services, brakes: Brakes) -> None:
        self._replicas = services.replicas
        self._transactions = services.transactions
        self._brakes = brakes
        self._cut_id: int | None = None
        """The cut whose hold this node has begun."""
        self._shards: list[TransactionShard] = []
        """The partitions of `__transaction_state` that this node coordinated when the hold began."""
        self._logs: list[CutLog] = []
        """The ends that are noted so far."""

    async def step(self, request: CutLogs) -> CutLogsResponse:
        """Take one step. Only the response to RELEASE has content."""
        if request.step is CutStep.HOLD:
            self._hold(request)
        elif request.cut_id != self._cut_id:
            pass  # READY needs no work, and a node that has missed the hold reports nothing.
        elif request.step is CutStep.RELEASE:
            return self._release()
        else:
            await in_slices(self._note_ends, self._logs, of_offsets=request.step is CutStep.OFFSETS)
        return CutLogsResponse()

    def _hold(self, request: CutLogs) -> None:
        self._transactions.hold.begin(request.hold_ms / 1000)
        self._cut_id = request.cut_id
        self._logs = []
        self._shards = [each for each in self._transactions if each.is_loaded]

    def _note_ends(self, logs: list[CutLog], *, of_offsets: bool) -> None:
        """Add the ends of `__consumer_offsets` and the schedules to `logs`, or else those of the other topics. May pause.

        The list is an argument, because another cut may begin during a pause.
        """
        for partition in sliced(self._replicas):
            is_first = partition.topic == OFFSETS_TOPIC or partition.log.config.is_schedule
            if is_first != of_offsets or partition.topic == TRANSACTIONS_TOPIC:
                continue
            if partition.leader is None:
                continue
            if partition.high_watermark < partition.leader.epoch_start_offset:
                continue  # An earlier leader may have confirmed records above this high watermark.
            if partition.log.config.compacts:
                self._brakes.of(partition).cut(partition.last_stable_offset)
            logs.append(_cut_log(partition))

    def _release(self) -> CutLogsResponse:
        """End the hold, and report the ends and the commits that were decided before it."""
        logs = self._logs
        shards = [each for each in self._shards if each.log.is_led]
        self._cut_id = None
        self._logs = []
        self._shards = []

        committing = [producer_id for shard in shards for producer_id in shard.committing.values()]
        has_held_throughout = self._transactions.hold.end()
        # A row of `__transaction_state` tells the controller that its commits were held. Without it, the cut fails.
        held = []
        if has_held_throughout:
            held = [_cut_log(shard.log.partition) for shard in shards]
        return CutLogsResponse(logs=(*logs, *held), committing=tuple(committing))


def _cut_log(partition: Partition) -> CutLog:
    log = partition.log
    topic_id, index = partition.topic_partition
    end = partition.high_watermark
    return CutLog(
        topic_id=topic_id,
        partition=index,
        leader_epoch=partition.leader_epoch,
        start=partition.earliest_offset,
        end=end,
        last_epoch=log.epochs.epoch_at(Offset(end - 1)),
        reach=log.cleanup.reach,
        size_bytes=log.size_bytes,
    )
