"""Words why the replicas of a partition are offline, and the one step that helps. Layer 3, pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from raftkafka.client.types import TopicPartition
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.api.replicas import LOST, ReplicaFault, ReplicaState, most_complete
from raftkafka.model.escaping import shell_command
from raftkafka.model.features import LOG_STATE
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE

_STEPS: Final[dict[int, str]] = {
    ReplicaFault.FILE: "Correct the owner, permissions or type of that file, and restart broker {}.",
    ReplicaFault.DISK: "Repair or mount the disk, and restart broker {}. See the runbook log-directory-offline.",
    ReplicaFault.FULL: "Free some space on broker {}. See the runbook disk-filling.",
}
_KEPT_SUFFIX: Final = "-stray"
_NAMES: Final = {each.value: each.name.lower() for each in ReplicaFault}


class Advice(NamedTuple):
    """An offline replica. `remedy` introduces `command`, if there is one."""

    node: int
    fault: str
    cause: str
    remedy: str
    command: str | None = None


@frozen
class Situation:
    """`has_backup`: the cluster has a complete point, from which this topic can be restored by itself."""

    place: TopicPartition
    told: DescribePartitionHistoryResponse
    replicas: Sequence[ReplicaState]
    feature_level: int
    has_backup: bool

    def advice(self) -> Iterator[Advice]:
        for each in sorted(self.replicas, key=lambda each: each.node_id):
            if each.fault:
                yield Advice(each.node_id, _NAMES.get(each.fault, "unknown"), each.cause, *self._remedy(each))

    def _remedy(self, offline: ReplicaState) -> tuple[str, str | None]:
        told, node = self.told, offline.node_id
        if offline.fault not in LOST:
            return _STEPS.get(offline.fault, "See the log of broker {}.").format(node), None
        if told.leader != NO_NODE and not any(each.fault and each.node_id == told.leader for each in self.replicas):
            return f"Nothing to do: it is copied again from broker {told.leader}.", None
        if eligible := [each for each in (*told.isr, *told.elr) if each != node]:
            return f"It is copied again once the replica on broker {eligible[0]} works and leads.", None
        if absent := sorted(set(told.replicas) - {each.node_id for each in self.replicas}):
            return (
                f"Start broker {absent[0]}, whose replica may have the records, and ask again. If it is gone for good, "
                "see the runbook partitions-without-leader."
            ), None
        if unreachable := [each.node_id for each in self.replicas if each.fault and each.fault not in LOST]:
            return (
                f"Bring the replica on broker {unreachable[0]} online, which may have the records, and ask again.",
                None,
            )
        remedy, command = self._last_resort(offline)
        if offline.fault == ReplicaFault.MISSING:
            saving = "".join(
                f"Save the damaged log that broker {each.node_id} keeps in {each.path}, which may have lost records: "
                "`rk log dump --deep` shows them. "
                for each in self._kept_copies(offline)
            )
            remedy = f"If the log still exists, put it back and restart broker {node}. If not: {saving}{remedy}"
        return remedy, command

    def _kept_copies(self, lost: ReplicaState) -> list[ReplicaState]:
        """The other replicas whose `path` is a damaged log. Its damage is hardly ever in the same batch."""
        return [
            each
            for each in self.replicas
            if each is not lost
            and each.path
            and (each.fault == ReplicaFault.DAMAGED or each.path.endswith(_KEPT_SUFFIX))
        ]

    def _from_copies(self, lost: ReplicaState, copies: Sequence[ReplicaState]) -> tuple[str, str]:
        """The repair that takes the damaged batches from the folders of these replicas."""
        places = " and ".join(f"{each.path} on broker {each.node_id}" for each in copies)
        remedy = (
            f"The damaged records may be intact in {places}. Stop broker {lost.node_id}, copy such a folder to its "
            "machine, and run this there with the path of the copy. It shows what a repair recovers and what it loses, "
            "and changes nothing yet:"
        )
        return remedy, shell_command("rk log repair", lost.path, **{"from": [each.path for each in copies]})

    def _last_resort(self, lost: ReplicaState) -> tuple[str, str | None]:
        topic, number = self.place
        elect = shell_command("rk cluster elect-leaders --unclean", topic=topic, partition=number)
        dry_run = f"Stop broker {lost.node_id}, and run this on its machine. It shows what a repair loses, and changes nothing yet:"
        repair = shell_command("rk log repair", lost.path)
        best = most_complete(self.replicas)
        chooses_best = self.feature_level >= LOG_STATE
        if best is not None and chooses_best and best.holds_all_of(lost):
            return f"Nothing to do: broker {best.node_id} has all its records, and is about to lead.", None
        if lost.fault == ReplicaFault.DAMAGED and (kept := self._kept_copies(lost)):
            return self._from_copies(lost, kept)
        if best is not None and best.end_offset > best.start_offset:
            if lost.fault == ReplicaFault.DAMAGED and best.end_offset < lost.end_offset:
                other_way = f"`{elect}` would elect broker {best.node_id}, which has the most. {_loss(best, lost)}"
                other_way = other_way if chooses_best else "An unclean election would lose the newest records"
                if best.path:
                    dry_run, repair = self._from_copies(lost, [best])
                return f"{other_way} that way, so look at a repair first. {dry_run}", repair
            if not chooses_best:
                return (
                    f"Stop broker {lost.node_id} and elect another replica. The records that it lacks are lost:",
                    elect,
                )
            return f"Elect broker {best.node_id}, which has the most. {_loss(best, lost)}:", elect
        if self.has_backup:
            restore = shell_command("rk backup restore", topic=topic, **{"as": f"{topic[:240]}-restored"})
            return (
                "Restore the topic under another name. It lacks what was written after the last complete point:",
                restore,
            )
        if lost.fault == ReplicaFault.MISSING:
            return "Begin again with an empty log. All records of the partition are lost:", elect
        return dry_run, repair


def _loss(best: ReplicaState, lost: ReplicaState) -> str:
    if best.last_epoch == lost.last_epoch and best.end_offset < lost.end_offset:
        return f"Offsets {best.end_offset} to {lost.end_offset - 1} are lost"
    return f"Its log ends before offset {best.end_offset}, and all that was written after it left the ISR may be lost"
