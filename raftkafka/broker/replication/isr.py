"""ISR changes of the partitions that this broker leads: collected, proposed to the controller, one request at a time.

A proposal is counted for the high watermark from the moment it is made (I5). The leader learns the outcome
only from the image, so a lost response cannot leave it with a different ISR.

A leader takes the eligibility of another replica only once its own disk has answered, and ends the ELR only when it has
to. Otherwise a pause of all disks would leave it as the only eligible replica, although it commits nothing
(docs/design/recovery.md).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from itertools import islice

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.replication.disk_trials import DiskTrials
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.broker_lifecycle import AlterPartition, AlterPartitionItem, AlterPartitionResponse, IsrMember
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import BrokerEpoch, NodeId, Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.probe import Probe
from raftkafka.storage.replica.leader import LeaderState

_log = logging.getLogger("raftkafka.isr")

RETRY_S = 0.1
HELD_LOOK_S = 0.1
"""How often the partitions that hold an ELR are checked for new records. An append does not report to the ISR's upkeep."""
HELD_ROWS_PER_S = 50_000
"""Thousands of them are checked less often: at most at this rate."""
PARTITIONS_MAX = 1_000
"""Partitions in one AlterPartition request."""
REFUSED_GRACE_S = 30.0
"""Refusals are normal while a node restarts. They are a problem once a partition has had nothing else for this long."""
REFUSAL_LASTS_S = 20.0
"""A leader that has not repeated a refused proposal within this time no longer wants the change."""


@dataclass(slots=True, kw_only=True)
class _Refusals:
    """When the controller refused the first and the last of a partition's proposals in a row."""

    first_at: float
    last_at: float


class IsrProposer:
    """`consider` is cheap and may be called on every fetch; proposals are sent in the next loop iteration."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        broker_epoch: Callable[[], BrokerEpoch],
        is_eligible: Callable[[NodeId], bool],
        channel: ControllerChannel,
        probe: Probe,
        timeout_s: float,
    ) -> None:
        self._node_id = node_id
        self._broker_epoch = broker_epoch
        self._is_eligible = is_eligible
        self._channel = channel
        self._probe = probe
        self._timeout_s = timeout_s
        self._candidates: dict[Partition, bool] = {}
        """True if the partition's disk has just answered."""
        self._trials = DiskTrials(self._on_disk_answered)
        self._holding: dict[Partition, Offset] = {}
        """Those whose leader has had no need to end the ELR, each with its log end at that time."""
        self._holding_task = background.Single(TaskKind.ISR_PROPOSALS, self._watch_holding, of="held ELRs")
        self._proposals: list[tuple[Partition, AlterPartitionItem]] = []
        """Those that leaders count already. They outlast a failure of the task, because only the controller ends them."""
        self._refusals: dict[Partition, _Refusals] = {}
        self._task = background.Single(TaskKind.ISR_PROPOSALS, self._run)

    def consider(self, partition: Partition) -> None:
        """Check whether this partition's ISR should change."""
        leader = partition.leader
        if leader is None or leader.proposed_isr is not None or partition in self._candidates:
            return
        if self._due_proposal(partition, leader, has_disk_answered=False) is not None:
            self._candidates[partition] = False
            self._task.start()

    def _due_proposal(
        self, partition: Partition, leader: LeaderState, *, has_disk_answered: bool
    ) -> tuple[IsrMember, ...] | None:
        """The ISR to propose now. A partition whose proposal has to wait is considered again when the wait ends."""
        members = leader.isr_proposal(asyncio.get_running_loop().time(), partial(self._may_join, partition))
        if members is None:
            return None
        wanted, isr = {member.node_id for member in members}, set(leader.isr)
        if wanted > isr:
            return members  # even a leader whose disk hangs needs a successor
        if wanted == isr and self._may_hold_elr(partition, leader):
            self._holding.setdefault(partition, partition.appender.log_end_offset)
            self._holding_task.start()
            return None
        if not has_disk_answered:
            self._trials.request(partition)
            return None
        return members

    def _may_hold_elr(self, partition: Partition, leader: LeaderState) -> bool:
        """Whether nothing waits for a commit, and a member of the ELR runs. A link copies only if it can commit."""
        if partition.mirror is not None or not any(map(self._is_eligible, leader.elr)):
            return False
        end = partition.appender.log_end_offset
        if leader.high_watermark == end:
            return True
        # The last records before a disk fills up are not worth the only other copies of all the earlier ones.
        is_stuck = partition.lacks_space and len(leader.isr) == 1 and self._holding.get(partition, end) == end
        return is_stuck and leader.hw_serves_consumers()

    async def _watch_holding(self) -> None:
        while self._holding:
            await runner.pause(max(HELD_LOOK_S, len(self._holding) / HELD_ROWS_PER_S))
            await in_slices(self._review_holding)

    def _review_holding(self) -> None:
        for partition in sliced(list(self._holding)):
            if partition.leader is None or not partition.leader.must_confirm_isr:
                del self._holding[partition]
            elif not self._may_hold_elr(partition, partition.leader):
                self.consider(partition)

    def _on_disk_answered(self, partitions: list[Partition]) -> None:
        self._candidates.update(dict.fromkeys(partitions, True))
        self._task.start()

    def _may_join(self, partition: Partition, node_id: NodeId) -> bool:
        start = partition.earliest_offset
        return self._is_eligible(node_id) and not partition.follower_starts.is_behind(node_id, start)

    def sweep(self, partitions: Iterable[Partition]) -> None:
        """Look for followers that have fallen behind; called every half `replica.lag.time.max.ms`. May pause."""
        for partition in sliced(partitions):
            self.consider(partition)
        now = asyncio.get_running_loop().time()
        for partition, refusals in sliced(list(self._refusals.items())):
            if partition.leader is None or now - refusals.last_at > REFUSAL_LASTS_S:
                self._end_refusals(partition)

    async def stop(self) -> None:
        await self._holding_task.stop()
        await self._trials.stop()
        await self._task.stop()

    async def _run(self) -> None:
        while self._proposals or self._candidates:
            if not self._proposals:
                chosen = list(islice(self._candidates.items(), PARTITIONS_MAX))
                for partition, _ in chosen:
                    del self._candidates[partition]
                await in_slices(self._propose, chosen)
            await self._ask([each for each in self._proposals if _still_open(*each)])
            self._proposals = []
            runner.succeeded()

    def _propose(self, chosen: list[tuple[Partition, bool]]) -> None:
        for partition, has_disk_answered in sliced(chosen):
            leader = partition.leader
            if leader is None:
                continue
            members = self._due_proposal(partition, leader, has_disk_answered=has_disk_answered)
            if members is None:
                continue
            leader.on_isr_proposed(members)
            if {member.node_id for member in members} != set(leader.isr):
                self._probe.isr_change(shrink=len(members) < len(leader.isr))
            _log.debug("%s: proposing ISR %s", partition, [int(member.node_id) for member in members])
            item = AlterPartitionItem(
                topic_id=partition.topic_partition.topic_id,
                partition=partition.topic_partition.partition,
                leader_epoch=partition.leader_epoch,
                partition_epoch=leader.partition_epoch,
                new_isr=members,
            )
            self._proposals.append((partition, item))

    async def _ask(self, proposals: list[tuple[Partition, AlterPartitionItem]]) -> None:
        """Repeat until the controller has decided each one; the compare-and-set key makes repetition harmless."""
        while proposals:
            request = AlterPartition(
                broker_id=self._node_id,
                broker_epoch=self._broker_epoch(),
                partitions=tuple(item for _, item in proposals),
            )
            try:
                answer = await self._channel.ask(request, timeout_s=self._timeout_s)
            except ApiError as error:
                runner.failed(runner.cause_of(error))
                answer = None
            if answer is not None and answer.error_code is ErrorCode.NONE:
                if await in_slices(self._decided, proposals, answer):
                    # Without a delay, each fetch would repeat the proposal as fast as the controller responds.
                    await runner.pause(RETRY_S)
                return
            if answer is not None:
                runner.failed(f"the controller refuses this broker's proposals with {answer.error_code.name}")
            await runner.pause(RETRY_S)
            proposals = [(partition, item) for partition, item in proposals if _still_open(partition, item)]

    def _decided(self, proposals: list[tuple[Partition, AlterPartitionItem]], answer: AlterPartitionResponse) -> bool:
        """True when any of them was refused."""
        refused = False
        for (partition, item), result in sliced(zip(proposals, answer.partitions, strict=True)):
            leader = partition.leader
            if leader is None or not _still_open(partition, item):
                self._end_refusals(partition)
                continue
            if result.error_code in (ErrorCode.NONE, ErrorCode.NEW_LEADER_ELECTED):
                self._end_refusals(partition)
                if result.partition_epoch == item.partition_epoch:
                    leader.on_elr_kept()
                continue
            _log.debug("%s: the controller refused the ISR with %s", partition, result.error_code.name)
            self._note_refusal(partition, result.error_code)
            # If the partition has changed meanwhile, the new image arrives through Raft and ends the proposal.
            if leader.on_isr_refused(partition_epoch=result.partition_epoch):
                partition.watermark_moved()
            refused = True
            if leader.must_confirm_isr:
                self.consider(partition)  # no fetch may come to repeat it
        return refused

    def _note_refusal(self, partition: Partition, code: ErrorCode) -> None:
        """A restart causes refusals in thousands of partitions, so only lasting ones enter the table of problems."""
        now = asyncio.get_running_loop().time()
        refusals = self._refusals.get(partition)
        if refusals is None or now - refusals.last_at > REFUSAL_LASTS_S:
            self._refusals[partition] = _Refusals(first_at=now, last_at=now)
            return
        refusals.last_at = now
        if now - refusals.first_at >= REFUSED_GRACE_S:
            cause = f"the controller keeps refusing the new ISR with {code.name}"
            node_problems().note(_problem_key(partition), cause, lasts_s=REFUSAL_LASTS_S)

    def _end_refusals(self, partition: Partition) -> None:
        if self._refusals.pop(partition, None) is not None:
            node_problems().solve(_problem_key(partition))


def _problem_key(partition: Partition) -> ProblemKey:
    return ProblemKey(TaskKind.ISR_PROPOSALS, str(partition))


def _still_open(partition: Partition, item: AlterPartitionItem) -> bool:
    leader = partition.leader
    if leader is None or leader.proposed_isr is None:
        return False
    return (partition.leader_epoch, leader.partition_epoch) == (item.leader_epoch, item.partition_epoch)
