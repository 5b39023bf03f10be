"""Leader election: from the ISR in replica order, otherwise from the eligible leader replicas.

Pure. The eligible leader replicas (ELR, KIP-966) are outside the ISR but still have every committed record:
they left the ISR when it fell below `min.insync.replicas`, and since then nothing is committed (a leader's high
watermark does not advance while there is an ELR, see `storage.replica.leader`). Invariants: I4, every member of ISR and ELR has
all committed records, so a clean election loses nothing (I1). A replica outside both is elected only if
`unclean.leader.election.enable` allows it. Every change of the leader bumps leader epoch and partition epoch, every
other change the partition epoch only.

With `min.insync.replicas=1`, a crash of all nodes would leave only the last one to restart eligible, although nothing was
committed meanwhile. From feature level 14 on, such an ELR is therefore *held* until a working leader confirms its ISR.
From level 15 on, so is a replica that steps back from a full or hung disk, since the other disks may be no better.

Unclean elections prefer the last known leader, then the first active replica. Replicas that are still being added
come last.
"""

from __future__ import annotations

from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from dataclasses import replace
from enum import Enum
from typing import Final

from raftkafka.metadata.image import Defaults, PartitionState
from raftkafka.model.features import BACKUP, HELD_ELR, LOG_STATE
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, LeaderEpoch, NodeId, PartitionEpoch

UNCLEAN_CONFIG: Final = "unclean.leader.election.enable"
MIN_INSYNC_CONFIG: Final = "min.insync.replicas"


@frozen
class Rules:
    """A topic's eligibility rules. `by_hand`: an operator wants a leader now, even if a better replica may return."""

    min_insync_replicas: int = 1
    unclean: bool = False
    by_hand: bool = False
    holds_elr: bool = False
    holds_intact: bool = False
    """An intact replica that is out of reach joins the ELR. Only a leader that proposes no new member ends an ELR."""

    @staticmethod
    def of(configs: Mapping[str, str], defaults: Defaults, *, level: int = 0) -> Rules:
        """The topic's configs override the cluster defaults. An invalid value counts as unset. Elections need the feature `level`."""
        least, unclean = configs.get(MIN_INSYNC_CONFIG, ""), configs.get(UNCLEAN_CONFIG)
        valid = least.isascii() and least.isdigit() and len(least) <= _DIGITS_MAX
        return Rules(
            min_insync_replicas=int(least) if valid else defaults.min_insync_replicas,
            unclean=defaults.unclean_leader_election if unclean is None else unclean == "true",
            holds_elr=level >= LOG_STATE,
            holds_intact=level >= HELD_ELR,
        )

    def least(self, replicas: tuple[NodeId, ...]) -> int:
        """The smallest ISR that may commit: a partition cannot have more in-sync replicas than replicas (KIP-966)."""
        return min(self.min_insync_replicas, len(replicas))

    def clean(self) -> Rules:
        """These rules with unclean election disabled."""
        return replace(self, unclean=False)


_DIGITS_MAX: Final = 10


class Log(Enum):
    """What is known of the log of a replica that stops being in sync."""

    INTACT = "intact"
    """The log contains everything that the replica has ever reported."""
    DOUBTFUL = "doubtful"
    """It may lack records that it has reported: eligible only if no other replica is."""
    GONE = "gone"
    """It has lost everything: never eligible."""


def changed(partition: PartitionState, rules: Rules, *, isr: tuple[NodeId, ...], leader: NodeId) -> PartitionState:
    """The partition with this ISR and leader, and the ELR that follows; the same object where nothing differs."""
    # A replica that joins or takes over does not show that the partition commits again.
    is_held = rules.holds_intact and (set(isr) > set(partition.isr) or leader != partition.leader)
    elr = _former_members(partition, isr) if is_held else _eligible(partition, rules, isr)
    return _made(partition, isr=isr, elr=elr, leader=leader)


def elected(partition: PartitionState, rules: Rules, active: AbstractSet[NodeId]) -> PartitionState:
    """Elect a leader for a leaderless partition if possible; otherwise return the partition unchanged."""
    if partition.leader != NO_NODE:
        return partition
    return _settled(partition, rules, active, isr=partition.isr, elr=partition.elr, leader=NO_NODE)


def reviewed(partition: PartitionState, rules: Rules, active: AbstractSet[NodeId]) -> PartitionState:
    """The partition under new rules: unclean election may be allowed now, or the ISR large enough to commit."""
    elr = _eligible(partition, rules, partition.isr)
    return _settled(partition, rules, active, isr=partition.isr, elr=elr, leader=partition.leader)


def without(
    partition: PartitionState,
    node_id: NodeId,
    log: Log,
    rules: Rules,
    active: AbstractSet[NodeId],
    *,
    restarts: bool = False,
    steps_back: bool = False,
) -> PartitionState:
    """The partition after the inactive `node_id` has left its ISR and its leadership.

    An intact log stays eligible if the ISR is now too small to commit. A doubtful log does so only if it is the last,
    because then no replica is known to hold more committed records. If the node `restarts` before it was fenced, the
    rest of the ISR may have crashed with it, so the ELR is held. The same goes if it `steps_back` from its disk.
    """
    if not _concerns(partition, node_id, log):
        return partition
    isr = tuple([each for each in partition.isr if each != node_id])
    is_held = rules.holds_elr and rules.min_insync_replicas == 1 and (restarts or bool(partition.elr))
    is_held = is_held or (rules.holds_intact and (steps_back or bool(partition.elr)))
    elr = _former_members(partition, isr) if is_held else _eligible(partition, rules, isr)
    if log is not Log.INTACT and (log is Log.GONE or isr or elr != (node_id,)):
        elr = tuple([each for each in elr if each != node_id])
    leader = NO_NODE if partition.leader == node_id else partition.leader
    after = _settled(partition, rules, active, isr=isr, elr=elr, leader=leader)
    if log is not Log.GONE or node_id in after.emptied:
        return after
    epoch = PartitionEpoch(partition.partition_epoch + 1)
    return replace(after, emptied=(*after.emptied, node_id), partition_epoch=epoch)


class Leaving:
    """A cache of `without` for all partitions with the same rules, for a node with intact logs.

    The result depends on only a few fields. Round-robin placement gives thousands of partitions the same values, so the
    result is cached.
    """

    __slots__ = ("_active", "_first", "_node_id", "_rules")

    def __init__(self, node_id: NodeId, rules: Rules, active: AbstractSet[NodeId]) -> None:
        self._node_id = node_id
        self._rules = rules
        self._active = active
        self._first: dict[tuple[object, ...], PartitionState] = {}

    def without(self, partition: PartitionState) -> PartitionState:
        """As `without(partition, node_id, Log.INTACT, rules, active)`."""
        decisive = (
            partition.replicas,
            partition.isr,
            partition.elr,
            partition.leader,
            partition.last_known_leader,
            partition.adding,
            partition.emptied,
        )
        first = self._first.get(decisive)
        if first is None:
            first = self._first[decisive] = without(partition, self._node_id, Log.INTACT, self._rules, self._active)
            return first
        return _made(partition, isr=first.isr, elr=first.elr, leader=first.leader)


def _concerns(partition: PartitionState, node_id: NodeId, log: Log) -> bool:
    if node_id in partition.isr:
        return True
    if log is Log.INTACT:
        return False
    return node_id in partition.elr or (log is Log.GONE and node_id not in partition.emptied)


def out_of_reach(
    partition: PartitionState, node_id: NodeId, rules: Rules, active: AbstractSet[NodeId]
) -> PartitionState:
    """The partition after its intact replica on the active broker `node_id` has become temporarily unavailable.

    The replica leaves the ISR, unless it leads and no other replica may; it then resumes as soon as it can.
    """
    if node_id not in partition.isr:
        return partition
    others = active - {node_id}
    if rules.holds_intact and partition.isr == (node_id,):
        # The members of the ELR take turns, or two that are out of reach would elect each other for ever.
        later = partition.replicas[partition.replicas.index(node_id) :]
        others = (others & set(later) & set(partition.elr)) or others
    after = without(partition, node_id, Log.INTACT, rules, others, steps_back=True)
    return partition if after.leader == NO_NODE else after


def replica_lost(
    partition: PartitionState, node_id: NodeId, rules: Rules, active: AbstractSet[NodeId], *, level: int
) -> PartitionState:
    """The partition after its replica on the active broker `node_id` was found damaged.

    The replica loses its eligibility unless it is the last one known to hold the committed records. The leader epoch
    increases even if the leader stays, so that the damaged log's progress is not credited to its replacement. The
    node waits for this change, so from feature `level` 13 on, a replica that was not eligible causes one too.
    """
    eligible = {*partition.isr, *partition.elr}
    needs_copy = partition.leader != NO_NODE and node_id in partition.replicas and node_id not in partition.emptied
    if node_id not in eligible and not (needs_copy and level >= BACKUP):
        return partition
    others = active - {node_id}
    if eligible == {node_id} and not (rules.unclean and not others.isdisjoint(partition.replicas)):
        return partition
    after = without(partition, node_id, Log.GONE, rules, others)
    if after.leader_epoch != partition.leader_epoch:
        return after
    return replace(after, leader_epoch=LeaderEpoch(partition.leader_epoch + 1))


def may_recover(partition: PartitionState, node_id: NodeId) -> bool:
    """Whether the lost log on `node_id` could lead if it came back whole.

    It was the last leader, so nothing was committed that it does not have, and no other replica is known to have everything.
    """
    abandoned = partition.leader == NO_NODE and not partition.isr and not partition.elr
    return abandoned and partition.last_known_leader == node_id and node_id in partition.emptied


def recovered(partition: PartitionState, node_id: NodeId, rules: Rules, active: AbstractSet[NodeId]) -> PartitionState:
    """The partition after the lost log on `node_id`, which `may_recover`, has come back: it is eligible again."""
    after = replace(
        partition,
        elr=(node_id,),
        emptied=tuple([each for each in partition.emptied if each != node_id]),
        partition_epoch=PartitionEpoch(partition.partition_epoch + 1),
    )
    return elected(after, rules, active)


def succeeded(partition: PartitionState, node_id: NodeId) -> PartitionState:
    """The partition after `node_id` has taken over from the last eligible replica, whose log is damaged or missing."""
    after = _made(partition, isr=(node_id,), elr=(), leader=node_id)
    return replace(after, emptied=(*after.emptied, *partition.isr))


def _eligible(partition: PartitionState, rules: Rules, isr: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
    """The ELR for a new ISR that is too small to commit: the other members of the previous ISR and ELR."""
    if len(isr) >= rules.least(partition.replicas):
        return ()
    return _former_members(partition, isr)


def _former_members(partition: PartitionState, isr: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
    return tuple(
        [each for each in partition.replicas if (each in partition.isr or each in partition.elr) and each not in isr]
    )


def _settled(
    partition: PartitionState,
    rules: Rules,
    active: AbstractSet[NodeId],
    *,
    isr: tuple[NodeId, ...],
    elr: tuple[NodeId, ...],
    leader: NodeId,
) -> PartitionState:
    """Set this ISR and ELR and elect a leader if possible, in one step without intermediate states."""
    if leader != NO_NODE:
        return _made(partition, isr=isr, elr=elr, leader=leader)
    choices = [each for each in partition.replicas if each in active]
    leader = next((each for each in choices if each in isr), NO_NODE)
    if leader != NO_NODE:
        return _made(partition, isr=isr, elr=elr, leader=leader)
    leader = next((each for each in choices if each in elr), NO_NODE)
    if leader != NO_NODE:
        keeps_rest = rules.holds_elr or rules.least(partition.replicas) > 1
        rest = [each for each in partition.replicas if (each in isr or each in elr) and each != leader]
        return _made(partition, isr=(leader,), elr=tuple(rest) if keeps_rest else (), leader=leader)
    if not rules.unclean or not choices:
        return _made(partition, isr=isr, elr=elr, leader=NO_NODE)
    # The new leader's log becomes authoritative, and formerly eligible replicas must truncate to match it. While a
    # replica with records may still return, only an operator can elect an empty log.
    filled = [each for each in partition.replicas if each not in partition.emptied]
    choices = [each for each in choices if each in filled] or (choices if rules.by_hand or not filled else [])
    choices = [each for each in choices if each not in partition.adding] or choices
    if not choices:
        return _made(partition, isr=isr, elr=elr, leader=NO_NODE)
    leader = partition.last_known_leader if partition.last_known_leader in choices else choices[0]
    return _made(partition, isr=(leader,), elr=(), leader=leader)


def _made(
    partition: PartitionState, *, isr: tuple[NodeId, ...], elr: tuple[NodeId, ...], leader: NodeId
) -> PartitionState:
    moved = leader != partition.leader
    if not moved and isr == partition.isr and elr == partition.elr:
        return partition
    # Spelled out instead of `replace`, which takes three times as long: fencing a broker makes thousands of these at once.
    return PartitionState(
        index=partition.index,
        replicas=partition.replicas,
        isr=isr,
        leader=leader,
        leader_epoch=LeaderEpoch(partition.leader_epoch + moved),
        partition_epoch=PartitionEpoch(partition.partition_epoch + 1),
        adding=partition.adding,
        removing=partition.removing,
        elr=elr,
        last_known_leader=leader if leader != NO_NODE else partition.last_known_leader,
        emptied=tuple([each for each in partition.emptied if each not in isr]) if partition.emptied else (),
        head=partition.head,
    )
