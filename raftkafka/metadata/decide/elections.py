"""Decisions about planned elections: ElectLeaders, and automatic leader balancing.

Pure. Sources: KIP-183, KIP-460; the balance is that of Kafka's ZooKeeper-era controller
(`KafkaController.checkAndTriggerAutoLeaderRebalance`), which honours `leader.imbalance.per.broker.percentage`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from types import MappingProxyType

from raftkafka.metadata.commands import ChangePartition, ElectSuccessor, ElectUncleanLeader
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.topics import PARTITIONS_PER_REQUEST_MAX
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.api import elections as api
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, PartitionIndex, TopicIdPartition
from raftkafka.model.slices import sliced

_Election = ChangePartition | ElectUncleanLeader | ElectSuccessor
_Successors = Mapping[TopicIdPartition, ElectSuccessor]


def decide_elect_leaders(
    image: Image, request: api.ElectLeaders, successors: _Successors = MappingProxyType({})
) -> Decision:
    """Elect the leaders that an operator asks for. `successors` replace damaged or missing logs in an unclean election.

    INVALID_REQUEST for an unknown type, POLICY_VIOLATION for more than PARTITIONS_PER_REQUEST_MAX named partitions. Per
    partition: UNKNOWN_TOPIC_OR_PARTITION, ELECTION_NOT_NEEDED (the preferred replica already leads, or for an unclean
    election, any replica does), PREFERRED_LEADER_NOT_AVAILABLE (not in the ISR, or not active),
    ELIGIBLE_LEADERS_NOT_AVAILABLE (no replica is active).
    """
    if request.election_type not in tuple(api.ElectionType):
        message = f"Unknown election type {request.election_type}."
        return Decision(
            respond=lambda _: api.ElectLeadersResponse(error_code=ErrorCode.INVALID_REQUEST, error_message=message)
        )
    if sum(len(topic.partitions) for topic in request.topics or ()) > PARTITIONS_PER_REQUEST_MAX:
        limit = f"One request may name at most {PARTITIONS_PER_REQUEST_MAX} partitions."
        return Decision(
            respond=lambda _: api.ElectLeadersResponse(error_code=ErrorCode.POLICY_VIOLATION, error_message=limit)
        )
    kind = api.ElectionType(request.election_type)
    commands: list[_Election] = []
    decided: dict[str, list[tuple[api.ElectedPartition, _Election | None]]] = {}
    for name, index in sliced(_asked(image, request, kind)):
        command = None
        answer = api.ElectedPartition(partition=index)
        try:
            command = _command(image, name, index, kind, successors)
        except ApiError as refusal:
            answer = api.ElectedPartition(partition=index, error_code=refusal.code, error_message=refusal.message)
        else:
            commands.append(command)
        decided.setdefault(name, []).append((answer, command))

    def respond(after: Image) -> api.ElectLeadersResponse:
        return api.ElectLeadersResponse(
            topics=tuple(
                [
                    api.ElectedTopic(name=name, partitions=tuple([_answer(after, *each) for each in sliced(outcomes)]))
                    for name, outcomes in decided.items()
                ]
            )
        )

    return Decision(commands=tuple(commands), respond=respond)


def balance(image: Image, *, percentage: int) -> Iterator[ChangePartition]:
    """Return leaderships to each broker that has lost more than `percentage` % of its preferred partitions. A partition
    that is being reassigned, or has no leader, is left alone. Two scans, which may pause.
    """
    preferring: Counter[NodeId] = Counter()
    missing: Counter[NodeId] = Counter()
    for _, partition in sliced(image.partitions()):
        if not partition.adding and not partition.removing:
            preferring[partition.preferred_leader] += 1
            missing[partition.preferred_leader] += partition.leader != partition.preferred_leader
    imbalanced = {node_id for node_id, count in missing.items() if count * 100 > percentage * preferring[node_id]}
    if not imbalanced:
        return
    for key, partition in sliced(image.partitions()):
        if partition.preferred_leader in imbalanced:
            yield from returned(image, key)


def returned(image: Image, key: TopicIdPartition) -> Iterator[ChangePartition]:
    """The change that returns this partition to its preferred leader, if it is settled and that replica may lead."""
    partition = image.partition(key)
    if partition is None or partition.leader == NO_NODE or partition.adding or partition.removing:
        return
    if _preferred_may_lead(image, partition):
        yield _to_preferred(key, partition)


def _asked(image: Image, request: api.ElectLeaders, kind: api.ElectionType) -> Iterator[tuple[str, PartitionIndex]]:
    """The requested partitions, or all that need an election if the request names none."""
    if request.topics is None:
        for name in sorted(image.topic_ids):
            for partition in sliced(image.topics[image.topic_ids[name]].partitions):
                well_led = partition.preferred_leader if kind is api.ElectionType.PREFERRED else partition.leader
                if partition.leader == NO_NODE or partition.leader != well_led:
                    yield name, partition.index
        return
    wanted = dict.fromkeys((topic.name, index) for topic in request.topics for index in sliced(topic.partitions))
    yield from wanted


def _command(
    image: Image, name: str, index: PartitionIndex, kind: api.ElectionType, successors: _Successors
) -> _Election:
    topic = image.topic_by_name(name)
    if topic is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such topic as {name}")
    partition = topic.partition(index)
    if partition is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such partition as {name}-{index}")
    key = TopicIdPartition(topic.topic_id, partition.index)
    if kind is api.ElectionType.PREFERRED:
        if partition.leader == partition.preferred_leader:
            raise ApiError(ErrorCode.ELECTION_NOT_NEEDED, "The preferred replica is already the leader.")
        if not _preferred_may_lead(image, partition):
            raise ApiError(
                ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
                f"Broker {partition.preferred_leader} is not in the ISR, or not active.",
            )
        return _to_preferred(key, partition)
    if key in successors and successors[key].partition_epoch == partition.partition_epoch:
        return successors[key]
    if partition.leader != NO_NODE:
        raise ApiError(ErrorCode.ELECTION_NOT_NEEDED, f"Broker {partition.leader} leads.")
    if not any(image.is_active(replica) for replica in partition.replicas):
        raise ApiError(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, "None of the replicas is active.")
    return ElectUncleanLeader(topic_id=key.topic_id, partition=key.partition, partition_epoch=partition.partition_epoch)


def _preferred_may_lead(image: Image, partition: PartitionState) -> bool:
    preferred = partition.preferred_leader
    return partition.leader != preferred and preferred in partition.isr and image.is_active(preferred)


def _to_preferred(key: TopicIdPartition, partition: PartitionState) -> ChangePartition:
    return ChangePartition(
        topic_id=key.topic_id,
        partition=key.partition,
        partition_epoch=partition.partition_epoch,
        leader=partition.preferred_leader,
    )


def _answer(image: Image, answer: api.ElectedPartition, command: _Election | None) -> api.ElectedPartition:
    """Return the response, or an error if a conflicting change was committed first."""
    if command is None:
        return answer
    partition = image.partition(TopicIdPartition(command.topic_id, command.partition))
    if partition is None:
        return api.ElectedPartition(
            partition=answer.partition,
            error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            error_message="The topic was deleted.",
        )
    wanted = command.leader if isinstance(command, ChangePartition) else None
    named = command.node_id if isinstance(command, ElectSuccessor) else wanted
    if partition.leader == NO_NODE or named not in (None, partition.leader):
        code = ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE if wanted is None else ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
        return api.ElectedPartition(
            partition=answer.partition, error_code=code, error_message="The partition has changed in the meantime."
        )
    return answer
