"""Collects the facts for `metadata.risks` from this node's image and its view of Raft."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from raftkafka.metadata.election import Rules
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.risks import ClusterFacts, PartitionFacts, TopicFacts, assess
from raftkafka.model.api.cluster import DescribeQuorumResponse, QuorumReplica
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.ids import NO_NODE, NodeId
from raftkafka.model.risks import Assessment
from raftkafka.ports.consensus import Consensus, VoterState

Disks = Mapping[NodeId, Sequence[DiskRoom | None]]


def assess_image(
    image: Image, quorum: DescribeQuorumResponse, disks: Disks, *, is_visible: Callable[[str], bool]
) -> Assessment:
    """All topics count, but only the visible ones are named. May pause."""

    def facts(topic: Topic) -> TopicFacts:
        partitions = (
            PartitionFacts(each.replicas, () if each.leader == NO_NODE else each.isr, each.adding, each.leader)
            for each in topic.partitions
        )
        least = Rules.of(topic.configs, image.defaults).min_insync_replicas
        return TopicFacts(topic.name, least, partitions, is_visible(topic.name))

    brokers = image.members().keys() - image.controllers_only()
    return assess(
        ClusterFacts(
            brokers=brokers,
            fenced={each for each in brokers if image.brokers[each].fenced},
            leaving=image.upkeep.leaving,
            quorum=quorum,
            disks={node: rooms for node, rooms in disks.items() if node in brokers},
            topics=map(facts, image.topics.values()),
        )
    )


def own_quorum(consensus: Consensus) -> DescribeQuorumResponse:
    """The quorum as this node sees it. Only the leader knows the progress of the others."""
    voters = consensus.voters()
    # As in Kafka, a voter that came back with another directory follows without a vote, so it is an observer as well.
    replaced = [each for each in voters if each.connected and not each.has_vote]
    return DescribeQuorumResponse(
        leader_id=NO_NODE if consensus.leader_id is None else consensus.leader_id,
        term=consensus.term,
        commit_index=consensus.commit_index,
        voters=_replicas(voters),
        observers=_replicas(sorted([*consensus.observers(), *replaced], key=lambda each: each.node_id)),
    )


def _replicas(states: Iterable[VoterState]) -> tuple[QuorumReplica, ...]:
    return tuple(
        QuorumReplica(node_id=each.node_id, log_end_index=each.match_index, connected=each.connected) for each in states
    )
