"""Responses that refuse every row of a request, as Apache Kafka's do. Layer 3."""

from __future__ import annotations

from raftkafka.model.api import reassignments
from raftkafka.model.api.elections import ElectedPartition, ElectedTopic, ElectLeaders, ElectLeadersResponse
from raftkafka.model.api.scram import DescribedUser, DescribeUserScramCredentials, DescribeUserScramCredentialsResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_rows


def refused_election(request: ElectLeaders, code: ErrorCode, text: str) -> ElectLeadersResponse:
    topics = [
        ElectedTopic(
            name=topic.name,
            partitions=tuple(
                [
                    ElectedPartition(partition=each, error_code=code, error_message=text)
                    for each in sliced_rows(topic.partitions)
                ]
            ),
        )
        for topic in sliced_rows(request.topics or ())
    ]
    return ElectLeadersResponse(error_code=code, error_message=text, topics=tuple(topics))


def refused_reassignment(
    request: reassignments.AlterPartitionReassignments, code: ErrorCode, text: str
) -> reassignments.AlterPartitionReassignmentsResponse:
    topics = [
        reassignments.ReassignedTopic(
            name=topic.name,
            partitions=tuple(
                [
                    reassignments.ReassignedPartition(partition=each.partition, error_code=code, error_message=text)
                    for each in sliced_rows(topic.partitions)
                ]
            ),
        )
        for topic in sliced_rows(request.topics)
    ]
    return reassignments.AlterPartitionReassignmentsResponse(error_code=code, error_message=text, topics=tuple(topics))


def refused_users(
    request: DescribeUserScramCredentials, code: ErrorCode, text: str
) -> DescribeUserScramCredentialsResponse:
    users = [DescribedUser(user=each, error_code=code, error_message=text) for each in sliced_rows(request.users or ())]
    return DescribeUserScramCredentialsResponse(error_code=code, error_message=text, results=tuple(users))
