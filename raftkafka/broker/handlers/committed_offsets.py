"""OffsetCommit, OffsetFetch and OffsetDelete, served by the group coordinator.

Layer 3. The handler checks that topics exist; the group decides whether a commit is allowed. A request can repeat one
offset with large metadata, so responses are limited to ANSWER_MAX_CHARS.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from dataclasses import replace
from typing import Final

from raftkafka.broker.groups.coordinator import GroupCoordinator
from raftkafka.broker.groups.shard import refused_commit
from raftkafka.broker.handlers.group_members import check_group_id
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.transactions.verifying import Verifier
from raftkafka.metadata.image import Image
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartition,
    OffsetCommitPartitionResponse,
    OffsetCommitResponse,
    OffsetCommitTopic,
    OffsetCommitTopicResponse,
    OffsetDelete,
    OffsetDeletePartitionResponse,
    OffsetDeleteResponse,
    OffsetDeleteTopic,
    OffsetDeleteTopicResponse,
    OffsetFetch,
    OffsetFetchGroup,
    OffsetFetchGroupResponse,
    OffsetFetchResponse,
)
from raftkafka.model.api.transactions import TxnOffsetCommit, TxnOffsetCommitResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import NO_OFFSET, NO_TOPIC_ID

ANSWER_MAX_CHARS: Final = 8 << 20
"""Maximum characters of metadata and names in an OffsetFetch response: at most 32 MB, the limit of a frame header."""

_NONE = ErrorCode.NONE
_FOR_GROUP_CLIENTS: Final = {
    ErrorCode.NOT_ENOUGH_REPLICAS: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.NOT_LEADER_OR_FOLLOWER: ErrorCode.NOT_COORDINATOR,
}
"""The retriable errors of Produce, and those that make a group's client do the same."""
_Refused = dict[tuple[int, int], ErrorCode]
"""Errors by the position of the topic in the request, and of the partition in the topic."""


class CommittedOffsetsHandler:
    def __init__(self, *, coordinator: GroupCoordinator, store: MetadataStore, verifier: Verifier) -> None:
        self._coordinator = coordinator
        self._store = store
        self._verifier = verifier

    def commit(
        self, context: RequestContext, request: OffsetCommit
    ) -> OffsetCommitResponse | Awaitable[OffsetCommitResponse]:
        return self._commit(request, None)

    async def commit_in_transaction(self, _: RequestContext, request: TxnOffsetCommit) -> TxnOffsetCommitResponse:
        plain = OffsetCommit(
            group_id=request.group_id,
            generation_id=request.generation_id,
            member_id=request.member_id,
            group_instance_id=request.group_instance_id,
            topics=request.topics,
        )
        producer = request.producer_id, request.producer_epoch
        try:
            check_group_id(request.group_id)
            place = self._coordinator.shard_of(request.group_id).log.partition
        except ApiError as error:
            return TxnOffsetCommitResponse(topics=refused_commit(plain, error.code).topics)
        refused = self._refused(plain)
        if _are_all(plain, refused):
            return self._refused_in_transaction(plain, refused, _NONE)  # without opening a transaction
        code = await self._verifier.admit(
            [place], request.transactional_id, producer, adds=request.transaction_version >= EPOCH_PER_TRANSACTION
        )
        if code is not _NONE:
            return self._refused_in_transaction(plain, refused, _FOR_GROUP_CLIENTS.get(code, code))
        try:
            outcome = self._commit(plain, producer)
        finally:
            self._verifier.dismiss([place], request.producer_id)
        answer = outcome if isinstance(outcome, OffsetCommitResponse) else await outcome
        return TxnOffsetCommitResponse(topics=answer.topics)

    @staticmethod
    def _refused_in_transaction(request: OffsetCommit, refused: _Refused, code: ErrorCode) -> TxnOffsetCommitResponse:
        """`code` is for the partitions that have no error of their own."""
        answer = _merged(request, refused, refused_commit(_without(request, refused), code))
        return TxnOffsetCommitResponse(topics=answer.topics)

    def _commit(
        self, request: OffsetCommit, producer: tuple[int, int] | None
    ) -> OffsetCommitResponse | Awaitable[OffsetCommitResponse]:
        try:
            check_group_id(request.group_id, may_be_empty=True)
            shard = self._coordinator.shard_of(request.group_id)
        except ApiError as error:
            return refused_commit(request, error.code)
        refused = self._refused(request)
        if not refused:
            return shard.commit(request, producer)
        if _are_all(request, refused):
            # Nothing is left for the group, which is neither created nor told that the member is alive.
            return _merged(request, refused, refused_commit(_without(request, refused), _NONE))
        return _merged_later(request, refused, shard.commit(_without(request, refused), producer))

    def _refused(self, request: OffsetCommit) -> _Refused:
        image = self._store.image
        return {
            (at, position): code
            for at, topic in enumerate(request.topics)
            for position, each in enumerate(topic.partitions)
            if (code := _why_not(image, topic, each)) is not _NONE
        }

    def fetch(self, context: RequestContext, request: OffsetFetch) -> OffsetFetchResponse:
        groups: list[OffsetFetchGroupResponse] = []
        left_chars = ANSWER_MAX_CHARS
        for wanted in request.groups:
            if left_chars > 0:
                fetched = self._fetch(wanted, require_stable=request.require_stable)
                left_chars -= _size_of(fetched)
            if left_chars <= 0:
                # A group that does not fit is not sent, and later groups are not looked up.
                fetched = OffsetFetchGroupResponse(group_id=wanted.group_id, error_code=ErrorCode.MESSAGE_TOO_LARGE)
            groups.append(fetched)
        return OffsetFetchResponse(groups=tuple(groups))

    def _fetch(self, wanted: OffsetFetchGroup, *, require_stable: bool) -> OffsetFetchGroupResponse:
        try:
            check_group_id(wanted.group_id, may_be_empty=True)
            return self._coordinator.shard_of(wanted.group_id).fetch(wanted, require_stable=require_stable)
        except ApiError as error:
            return OffsetFetchGroupResponse(group_id=wanted.group_id, error_code=error.code)

    def delete(
        self, context: RequestContext, request: OffsetDelete
    ) -> OffsetDeleteResponse | Awaitable[OffsetDeleteResponse]:
        try:
            check_group_id(request.group_id)
            shard = self._coordinator.shard_of(request.group_id)
        except ApiError as error:
            return OffsetDeleteResponse(error_code=error.code)
        image = self._store.image
        known: list[OffsetDeleteTopic] = []
        unknown: list[OffsetDeleteTopic] = []
        for topic in request.topics:
            found = image.topic_by_name(topic.name)
            existing = range(0 if found is None else len(found.partitions))
            for side, exists in ((known, True), (unknown, False)):
                if partitions := tuple([each for each in topic.partitions if (each in existing) is exists]):
                    side.append(replace(topic, partitions=partitions))
        outcome = shard.delete_offsets(replace(request, topics=tuple(known)))
        if not unknown:
            return outcome
        return self._with_unknown(unknown, outcome)

    @staticmethod
    async def _with_unknown(
        unknown: list[OffsetDeleteTopic], outcome: OffsetDeleteResponse | asyncio.Future[OffsetDeleteResponse]
    ) -> OffsetDeleteResponse:
        answer = outcome if isinstance(outcome, OffsetDeleteResponse) else await outcome
        if answer.error_code is not _NONE:
            return answer
        rows = {topic.name: topic.partitions for topic in answer.topics}
        code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        for topic in unknown:
            refused = [OffsetDeletePartitionResponse(partition=each, error_code=code) for each in topic.partitions]
            rows[topic.name] = (*rows.get(topic.name, ()), *refused)
        topics = [OffsetDeleteTopicResponse(name=name, partitions=partitions) for name, partitions in rows.items()]
        return replace(answer, topics=tuple(topics))


def _size_of(group: OffsetFetchGroupResponse) -> int:
    """The approximate size of the group in a response, in characters."""
    size = len(group.group_id)
    for topic in group.topics:
        size += len(topic.name) + sum([len(each.metadata or "") + 16 for each in topic.partitions])
    return size


def _why_not(image: Image, topic: OffsetCommitTopic, each: OffsetCommitPartition) -> ErrorCode:
    known = image.topic_by_name(topic.name)
    if topic.topic_id != NO_TOPIC_ID and (known is None or known.topic_id != topic.topic_id):
        # The topic was deleted, even if a new one has its name.
        return ErrorCode.UNKNOWN_TOPIC_ID
    if known is None or each.partition >= len(known.partitions):
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return _NONE if each.committed_offset > NO_OFFSET else ErrorCode.INVALID_REQUEST


def _merged(request: OffsetCommit, refused: _Refused, answer: OffsetCommitResponse) -> OffsetCommitResponse:
    """The response in request order, including the partitions rejected before they reached the group."""
    topics: list[OffsetCommitTopicResponse] = []
    for at, (topic, answered) in enumerate(zip(request.topics, answer.topics, strict=True)):
        passed = iter(answered.partitions)
        topics.append(
            OffsetCommitTopicResponse(
                name=topic.name,
                partitions=tuple(
                    [
                        OffsetCommitPartitionResponse(partition=each.partition, error_code=refused[at, position])
                        if (at, position) in refused
                        else next(passed)
                        for position, each in enumerate(topic.partitions)
                    ]
                ),
            )
        )
    return OffsetCommitResponse(topics=tuple(topics))


async def _merged_later(
    request: OffsetCommit, refused: _Refused, outcome: OffsetCommitResponse | asyncio.Future[OffsetCommitResponse]
) -> OffsetCommitResponse:
    return _merged(request, refused, outcome if isinstance(outcome, OffsetCommitResponse) else await outcome)


def _are_all(request: OffsetCommit, refused: _Refused) -> bool:
    return len(refused) == sum([len(topic.partitions) for topic in request.topics])


def _without(request: OffsetCommit, refused: _Refused) -> OffsetCommit:
    return replace(
        request,
        topics=tuple(
            [
                replace(
                    topic,
                    partitions=tuple(
                        [each for position, each in enumerate(topic.partitions) if (at, position) not in refused]
                    ),
                )
                for at, topic in enumerate(request.topics)
            ]
        ),
    )


def routes(services: Services) -> Routes:
    handler = CommittedOffsetsHandler(coordinator=services.groups, store=services.store, verifier=services.verifier)
    return {
        OffsetCommit: handler.commit,
        TxnOffsetCommit: handler.commit_in_transaction,
        OffsetFetch: handler.fetch,
        OffsetDelete: handler.delete,
    }
