"""Decisions about replica moves: AlterPartitionReassignments and ListPartitionReassignments (KIP-455).

Pure. Each partition of a request is decided independently; `apply` advances and completes a reassignment once
it has begun. Messages are Kafka's where tools may read them.
"""

from __future__ import annotations

from collections import Counter

from raftkafka.metadata import reassignment
from raftkafka.metadata.commands import ReassignPartition
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.replica_lists import check_replicas
from raftkafka.metadata.decide.topics import PARTITIONS_PER_REQUEST_MAX
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.api import reassignments as api
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced


def decide_reassign(image: Image, request: api.AlterPartitionReassignments) -> Decision:
    """Begin, replace and cancel reassignments.

    POLICY_VIOLATION for more than PARTITIONS_PER_REQUEST_MAX partitions. Per partition: UNKNOWN_TOPIC_OR_PARTITION,
    INVALID_REPLICA_ASSIGNMENT, INVALID_REPLICATION_FACTOR (if the request forbids changing it),
    NO_REASSIGNMENT_IN_PROGRESS for a cancellation, INVALID_REQUEST for a partition that is named twice.
    """
    if sum(len(topic.partitions) for topic in sliced(request.topics)) > PARTITIONS_PER_REQUEST_MAX:
        message = f"One request may reassign at most {PARTITIONS_PER_REQUEST_MAX} partitions."
        return Decision(
            respond=lambda _: api.AlterPartitionReassignmentsResponse(
                error_code=ErrorCode.POLICY_VIOLATION, error_message=message
            )
        )
    named = Counter(
        (topic.name, each.partition) for topic in sliced(request.topics) for each in sliced(topic.partitions)
    )
    commands: list[ReassignPartition] = []
    decided: list[tuple[str, list[tuple[api.ReassignedPartition, ReassignPartition | None]]]] = []
    for wanted in sliced(request.topics):
        outcomes: list[tuple[api.ReassignedPartition, ReassignPartition | None]] = []
        for each in sliced(wanted.partitions):
            command = None
            answer = api.ReassignedPartition(partition=each.partition)
            try:
                if named[wanted.name, each.partition] > 1:
                    raise ApiError(ErrorCode.INVALID_REQUEST, "The partition is named more than once.")
                command = _command(image, wanted.name, each, request)
            except ApiError as refusal:
                answer = api.ReassignedPartition(
                    partition=each.partition, error_code=refusal.code, error_message=refusal.message
                )
            else:
                commands.append(command)
            outcomes.append((answer, command))
        decided.append((wanted.name, outcomes))

    def respond(after: Image) -> api.AlterPartitionReassignmentsResponse:
        return api.AlterPartitionReassignmentsResponse(
            topics=tuple(
                [
                    api.ReassignedTopic(
                        name=name, partitions=tuple([_answer(after, *each) for each in sliced(outcomes)])
                    )
                    for name, outcomes in sliced(decided)
                ]
            )
        )

    return Decision(commands=tuple(commands), respond=respond)


def decide_list_reassignments(request: api.ListPartitionReassignments) -> Decision:
    """The reassignments in progress, in request order, or by topic name if all are requested."""

    def respond(image: Image) -> api.ListPartitionReassignmentsResponse:
        if request.topics is None:
            every = (image.topics[image.topic_ids[name]] for name in sorted(image.topic_ids))
            found = [_ongoing(topic, topic.partitions) for topic in every]
        else:
            found = [_listed(image, wanted) for wanted in sliced(request.topics)]
        return api.ListPartitionReassignmentsResponse(topics=tuple([topic for topic in found if topic.partitions]))

    return Decision(respond=respond)


def _command(
    image: Image, name: str, wanted: api.ReassignablePartition, request: api.AlterPartitionReassignments
) -> ReassignPartition:
    topic = image.topic_by_name(name)
    if topic is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"Unable to find a topic named {name}.")
    partition = topic.partition(wanted.partition)
    if partition is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"Unable to find partition {name}:{wanted.partition}.")
    if wanted.replicas is None:
        if not reassignment.in_progress(partition):
            raise ApiError(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "No reassignment is in progress.")
    else:
        check_replicas(image, wanted.replicas, held=partition.replicas)
        now = len(reassignment.target(partition))
        if len(wanted.replicas) != now and not request.allow_replication_factor_change:
            raise ApiError(
                ErrorCode.INVALID_REPLICATION_FACTOR,
                f"The replication factor is changed from {now} to {len(wanted.replicas)}",
            )
    return ReassignPartition(
        topic_id=topic.topic_id,
        partition=partition.index,
        partition_epoch=partition.partition_epoch,
        replicas=wanted.replicas,
    )


def _answer(
    image: Image, answer: api.ReassignedPartition, command: ReassignPartition | None
) -> api.ReassignedPartition:
    """Return `answer`, or an error if a conflicting change was committed first."""
    if command is None:
        return answer
    topic = image.topics.get(command.topic_id)
    partition = None if topic is None else topic.partition(command.partition)
    if partition is None:
        return api.ReassignedPartition(
            partition=answer.partition,
            error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            error_message="The topic was deleted.",
        )
    if command.replicas not in (None, reassignment.target(partition)):
        return api.ReassignedPartition(
            partition=answer.partition,
            error_code=ErrorCode.INVALID_UPDATE_VERSION,
            error_message="The partition has changed in the meantime, please try again.",
        )
    return answer


def _listed(image: Image, wanted: api.ListedTopic) -> api.OngoingTopic:
    topic = image.topic_by_name(wanted.name)
    if topic is None:
        return api.OngoingTopic(name=wanted.name, partitions=())
    named = [topic.partition(index) for index in sliced(dict.fromkeys(wanted.partitions))]
    return _ongoing(topic, tuple([partition for partition in named if partition is not None]))


def _ongoing(topic: Topic, partitions: tuple[PartitionState, ...]) -> api.OngoingTopic:
    return api.OngoingTopic(
        name=topic.name,
        partitions=tuple(
            [
                api.OngoingReassignment(
                    partition=each.index,
                    replicas=each.replicas,
                    adding_replicas=each.adding,
                    removing_replicas=each.removing,
                )
                for each in sliced(partitions)
                if reassignment.in_progress(each)
            ]
        ),
    )
