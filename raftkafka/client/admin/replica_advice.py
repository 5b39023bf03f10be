"""Words why the replicas of a partition are offline, and the one step that helps. Pure."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from raftkafka.client.types import TopicPartition
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.api.replicas import FOLDER_SEPARATOR, LOST, ReplicaFault, ReplicaState, most_complete
from raftkafka.model.escaping import shell_command
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE

_STEPS: Final[dict[int, str]] = {
    ReplicaFault.FILE: "Correct the owner, permissions or type of that file, and restart broker {}.",
    ReplicaFault.DISK: "Repair or mount the disk, and restart broker {}. See the runbook log-directory-offline.",
    ReplicaFault.FULL: "Free some space on broker {}. See the runbook disk-filling.",
}
_NAMES: Final = {each.value: each.name.lower() for each in ReplicaFault}


class Advice(NamedTuple):
    """An offline replica. `remedy` introduces `command`, if there is one."""

    node: int
    fault: str
    cause: str
    remedy: str
    command: str | None = None


class _Copy(NamedTuple):
    """A folder on another broker that may have the records of a lost log."""

    node: int
    path: str
    is_damaged: bool


@frozen
class Situation:
    """`has_backup`: the cluster has a complete point, from which this topic can be restored by itself."""

    place: TopicPartition
    told: DescribePartitionHistoryResponse
    replicas: Sequence[ReplicaState]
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
                f"Start broker {absent[0]}, whose replica may have the records, and ask again. If it is permanently gone, "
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
                f"Save the damaged log that broker {each.node} keeps in {each.path}, which may have lost records: "
                "`rk log dump --deep` shows them. "
                for each in self._copies(offline)
                if each.is_damaged
            )
            remedy = f"If the log still exists, put it back and restart broker {node}. If not: {saving}{remedy}"
        return remedy, command

    def _copies(self, lost: ReplicaState) -> list[_Copy]:
        """The other brokers' logs that have records. Two logs are hardly ever damaged in the same batch."""
        copies = []
        for each in sorted(self.replicas, key=lambda each: each.node_id):
            if each is lost:
                continue
            own, *kept = each.path.split(FOLDER_SEPARATOR)
            is_damaged = each.fault == ReplicaFault.DAMAGED
            if own and (is_damaged or (not each.fault and _has_records(each))):
                copies.append(_Copy(each.node_id, own, is_damaged))
            copies += [_Copy(each.node_id, path, is_damaged=True) for path in kept]
        return copies

    def _last_resort(self, lost: ReplicaState) -> tuple[str, str | None]:
        topic, number = self.place
        elect = shell_command("rk cluster elect-leaders --unclean", topic=topic, partition=number)
        dry_run = f"Stop broker {lost.node_id}, and run this on its machine. It shows what a repair loses, and changes nothing yet:"
        repair = shell_command("rk log repair", lost.path)
        best = most_complete(self.replicas)
        if best is not None and best.holds_all_of(lost):
            return f"Nothing to do: broker {best.node_id} has all its records, and is about to lead.", None
        copies = self._copies(lost)
        may_repair = lost.fault == ReplicaFault.DAMAGED
        has_damaged_copy = any(each.is_damaged for each in copies)
        if best is not None and _has_records(best):
            if may_repair and (has_damaged_copy or best.end_offset < lost.end_offset):
                other_way = (
                    f"`{elect}` would elect broker {best.node_id}, which has the most. {_loss(best, lost)} that way, "
                    "so look at a repair first. "
                )
                return _from_copies(lost, copies, other_way) if copies else (other_way + dry_run, repair)
            return f"Elect broker {best.node_id}, which has the most. {_loss(best, lost)}:", elect
        if may_repair and copies:
            return _from_copies(lost, copies)
        if self.has_backup:
            restore = shell_command("rk backup restore", topic=topic, **{"as": f"{topic[:240]}-restored"})
            return (
                "Restore the topic under another name. It lacks what was written after the last complete point:",
                restore,
            )
        if lost.fault == ReplicaFault.MISSING:
            return "Begin again with an empty log. All records of the partition are lost:", elect
        return dry_run, repair


def _has_records(replica: ReplicaState) -> bool:
    return replica.end_offset > replica.start_offset


def _from_copies(lost: ReplicaState, copies: Sequence[_Copy], other_way: str = "") -> tuple[str, str]:
    """The repair that takes the damaged batches from these folders."""
    # Brokers often have the same log.dirs, so a folder's own path may be that of the damaged log, or of another copy.
    outside = f"{posixpath.dirname(posixpath.normpath(lost.path))}-copies"
    targets = [f"{outside}/{number}/{posixpath.basename(each.path)}" for number, each in enumerate(copies, 1)]
    places = [f"{each.path} on broker {each.node}" for each in copies]
    moves = ", and ".join(f"{place} to {target}" for place, target in zip(places, targets, strict=True))
    remedy = (
        f"The damaged records may be intact in {' and '.join(places)}. {other_way}Stop broker {lost.node_id}. Copy "
        f"{moves} on the machine of broker {lost.node_id}. Keep each copy outside the log directory: there it could "
        "overwrite the only log with the newest records. Then run this on that machine. It shows what a repair "
        "recovers and what it loses, and changes nothing yet:"
    )
    return remedy, shell_command("rk log repair", lost.path, **{"from": targets})


def _loss(best: ReplicaState, lost: ReplicaState) -> str:
    if best.last_epoch == lost.last_epoch and best.end_offset < lost.end_offset:
        return f"Offsets {best.end_offset} to {lost.end_offset - 1} are lost"
    return f"Its log ends before offset {best.end_offset}, and all that was written after it left the ISR may be lost"
