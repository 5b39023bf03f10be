"""U8: what remains to be done in a cluster, judged from the newest metadata, the settings and the disks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator
from math import inf

from raftkafka.metadata.image import PartitionState
from tests.simulation.history import ClientPartition
from tests.simulation.upkeep.cluster import Cluster


def takers(cluster: Cluster) -> set[int]:
    """The brokers that may be given replicas."""
    image = cluster.newest_image
    return image.brokers.keys() - cluster.away - image.upkeep.leaving


def has_majority(cluster: Cluster) -> bool:
    return all(2 * len(cluster.can_vote(each) - cluster.away) > len(each) for _, each in cluster.voter_sets)


def _is_removal_unsafe(cluster: Cluster) -> bool:
    """Whether the voters that are being removed would leave no majority behind."""
    voters = cluster.voter_sets[0][1]
    staying = voters.keys() - set(cluster.newest_image.upkeep.removing)
    return 2 * len(staying & cluster.can_vote(voters) - cluster.away) <= len(staying)


def needs_absent_nodes(cluster: Cluster) -> bool:
    """Whether a majority is or would be missing, a vote waits to be returned, or a replica could not leave its node."""
    able = takers(cluster)
    is_misplaced = any(not able.issuperset(each.replicas) for each in cluster.partitions().values())
    is_vote_kept = any(each.node_id in cluster.away for each in cluster.newest_image.upkeep.returning)
    return is_misplaced or is_vote_kept or _is_removal_unsafe(cluster) or not has_majority(cluster)


def brokers_unsettled(cluster: Cluster) -> Iterator[str]:
    """The nodes of which the metadata does not yet say whether they are there."""
    image = cluster.newest_image
    for node in cluster.present():
        broker = image.brokers.get(node.node_id)
        if broker is None and node.is_up and (node.node_id, node.life) in cluster.unregistered:
            continue
        if broker is None or broker.fenced or not node.is_up or node.node is None or node.node._parts is None:
            yield f"{node.host} is not an active broker"
        elif node.node.parts.registration.broker_epoch != broker.epoch:
            yield f"{node.host} has not registered since its start"
    for node_id in cluster.away & image.brokers.keys():
        if not image.brokers[node_id].fenced:
            yield f"node{node_id} is away and not fenced"


def repairs_left(cluster: Cluster) -> Iterator[str]:
    """What must happen even while a node that the cluster needs is away."""
    yield from brokers_unsettled(cluster)
    able = takers(cluster)
    for partition, state in cluster.partitions().items():
        factor = len(state.replicas) - len(state.removing)
        if state.leader >= 0 and len(able) >= factor and not able.issuperset(state.replicas):
            yield f"{partition} is on {state.replicas} (adding {state.adding}), and {sorted(able)} could take it"
    yield from _votes_missing(cluster)


def work_left(cluster: Cluster) -> Iterator[str]:
    """Everything that must happen once the cluster has all the nodes that it needs."""
    yield from repairs_left(cluster)
    image = cluster.newest_image
    goals = image.upkeep
    if goals.balancing or goals.removing or goals.returning or goals.throttled_rate:
        yield f"goals are left: {goals}"
    for partition, state in cluster.partitions().items():
        if state.leader < 0 or state.adding or state.removing or len(state.isr) < len(state.replicas):
            yield f"{partition} has the leader {state.leader} and the ISR {state.isr} of {state.replicas}"
    for node in cluster.present():
        if node.node_id in image.brokers and node.node and node.node._parts and not node.node.ready()[0]:
            yield f"{node.host} is not ready: {node.node.ready()[1]}"
    for node_id in cluster.voter_sets[0][1].keys() - image.brokers.keys():
        # As in Kafka, unregistering a stopped voter leaves its vote. A removal must take it.
        if node_id in cluster.removed or node_id not in cluster.away:
            yield f"node{node_id} is a voter and no broker"
    if cluster.has_room_to_spread:
        yield from _machines_shared(cluster)
        yield from _shares_missing(cluster)


def _votes_missing(cluster: Cluster) -> Iterator[str]:
    voters = cluster.voter_sets[0][1]
    expected = (cluster.upkeep.first_voters - cluster.dismissed) | (voters.keys() - cluster.newest_image.upkeep.leaving)
    for node_id in sorted(expected - cluster.away - cluster.can_vote(voters)):
        yield f"node{node_id} has no vote; the voters are {sorted(voters)}"


def _machines_shared(cluster: Cluster) -> Iterator[str]:
    # A cancelled balance does not start again, so the machine of a node that it was meant for stays unused.
    passed_over = {each for each in cluster.newcomers if cluster.overruled_at > cluster.joined_at.get(each, inf)}
    by_hand = {(partition, frozenset(replicas or ())) for partition, replicas in cluster.wishes}
    for partition, state in cluster.partitions().items():
        # A new partition gets running brokers first, and only a later balance moves it.
        first, idle = cluster.makeshift.get(partition, (None, frozenset()))
        unused = idle if first == frozenset(state.replicas) else frozenset()
        available = _count(cluster.machine_of, takers(cluster) - passed_over - unused)
        shared = _count(cluster.machine_of, state.replicas) < min(available, len(state.replicas))
        if shared and (partition, frozenset(state.replicas)) not in by_hand:
            yield f"{partition} is on {[cluster.machine_of(each) for each in state.replicas]} of {available} machines"


def _shares_missing(cluster: Cluster) -> Iterator[str]:
    """A new node lacks its share if it could take a replica from a node that has at least two more, without leaving the
    partition on fewer racks or machines."""
    domains = (cluster.machine_of, lambda node_id: cluster.nodes[node_id].settings.rack)
    for new in sorted(takers(cluster).intersection(cluster.newcomers)):
        if cluster.overruled_at > cluster.joined_at[new]:
            continue
        partitions = _balanced_partitions(cluster, new)
        held = Counter(node_id for state in partitions.values() for node_id in state.replicas)
        for partition, state in partitions.items():
            for old in state.replicas:
                moved = {*state.replicas, new} - {old}
                as_spread = all(_count(each, moved) >= _count(each, state.replicas) for each in domains)
                if new not in state.replicas and held[old] - held[new] >= 2 and as_spread:
                    yield f"node{new} has {held[new]} replicas and could take {partition} from node{old} with {held[old]}"


def _balanced_partitions(cluster: Cluster, node_id: int) -> dict[ClientPartition, PartitionState]:
    """The partitions of the node's last balance, as they are placed now. No creation or deletion starts a balance."""
    now = cluster.newest_image
    return {
        (topic.name, int(each.index)): each
        for topic_id, topic in cluster.balanced.get(node_id, now).topics.items()
        for each in now.topics.get(topic_id, topic).partitions[: len(topic.partitions)]
    }


def _count(domain_of: Callable[[int], object], nodes: Collection[int]) -> int:
    return len({domain_of(each) for each in nodes})
