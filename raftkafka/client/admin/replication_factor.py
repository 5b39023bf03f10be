"""Plans the reassignments that give a topic another replication factor. Pure.

Invariants: a partition either gains or loses replicas, so no kept replica is copied. A partition keeps its leader, and
loses a replica that is in sync only when no other is left to drop. No plan lowers what `min.insync.replicas` promises.
"""

from __future__ import annotations

from typing import NamedTuple

from raftkafka.client.admin.added_replicas import AddedReplicas, Crowding
from raftkafka.client.admin.risks import MIN_INSYNC, Survey
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.model.ids import NO_NODE, NodeId


class Resizing(NamedTuple):
    """`targets` has the new replicas of the partitions that change. Those that already move to the factor are left out."""

    targets: dict[TopicPartition, list[NodeId]]
    copy_bytes: int


def resizing(survey: Survey, topic: TopicMetadata, factor: int) -> Resizing:
    """Raises ApiError with the reason and the remedy if the topic cannot get this factor now."""
    if survey.moves is None:
        raise ApiError(ErrorCode.NOT_CONTROLLER, "No controller has answered in time.")
    if (least := survey.min_insync_replicas.get(topic.name)) is None:
        text = f"checking {MIN_INSYNC} needs DESCRIBE_CONFIGS on topic {topic.name}"
        raise ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, text)
    resting = {TopicPartition(topic.name, each.partition): each for each in topic.partitions}
    for place in sorted(resting.keys() & survey.moves.keys()):
        move = survey.moves[place]
        if len(move.replicas) - len(move.removing_replicas) != factor:
            text = f"{place} is moving: wait until `rk reassign list` no longer shows it, or use `rk reassign cancel`"
            raise ApiError(ErrorCode.REASSIGNMENT_IN_PROGRESS, text)
        del resting[place]
    surplus = {place: each for place, each in resting.items() if len(each.replica_nodes) > factor}
    if surplus and factor < least:
        # The brokers would cap the config at the factor, and acknowledge with fewer copies than it says.
        lower = shell_command("rk config set", f"{MIN_INSYNC}={factor}", topic=topic.name)
        raise _refusal(topic, factor, f"that is below its {MIN_INSYNC}={least}. First run `{lower}`")
    if factor > (brokers := len(survey.cluster.brokers)):
        raise _refusal(topic, factor, f"each replica needs its own broker, and the cluster has {brokers}")
    if leaderless := [each.partition for each in surplus.values() if each.leader_id == NO_NODE]:
        raise _refusal(topic, factor, f"partition {leaderless[0]} has no leader, so any replica may be its best copy")
    added = AddedReplicas(survey, [topic], factor=factor)
    if added.refused:
        raise _refusal(topic, factor, added.refused[topic.name])
    crowding = Crowding(survey)
    kept = {place: _kept(each, factor, survey, crowding) for place, each in surplus.items()}
    return Resizing(dict(sorted((added.targets | kept).items())), added.copy_bytes)


def _kept(partition: PartitionMetadata, factor: int, survey: Survey, crowding: Crowding) -> list[NodeId]:
    """The replicas that stay, in their old order, which keeps the preferred leader if that stays."""
    kept = [partition.leader_id]
    fenced = {each.node_id for each in survey.cluster.brokers if each.fenced}

    def unfitness(node: NodeId) -> tuple[int, ...]:
        state = (node not in partition.isr_nodes, node in fenced, node in survey.leaving)
        return (*state, *crowding.shared(node, kept), node != partition.replica_nodes[0], crowding.counts[node], node)

    while len(kept) < factor:
        kept.append(min(set(partition.replica_nodes) - set(kept), key=unfitness))
    crowding.counts.subtract(set(partition.replica_nodes) - set(kept))
    return [node for node in partition.replica_nodes if node in kept]


def _refusal(topic: TopicMetadata, factor: int, why: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REPLICATION_FACTOR, f"{topic.name} cannot get replication factor {factor}: {why}")
