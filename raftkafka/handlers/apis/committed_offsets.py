"""OffsetFetch and OffsetDelete, served by the group coordinator.

A request can repeat one offset with large metadata, so responses are limited to ANSWER_MAX_CHARS.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.rules.groups.ids import check_group_id
from raftkafka.handlers.apis.log_starts import LogStarts
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.decide import restoring_topics
from raftkafka.metadata.image import Image
from raftkafka.model.api.committed_offsets import (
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
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.model.slices import sliced

ANSWER_MAX_CHARS: Final = 8 << 20
"""Maximum characters of metadata and names in an OffsetFetch response: at most 32 MB, the limit of a frame header."""

_Starts = Mapping[TopicIdPartition, Offset]

_NONE = ErrorCode.NONE


class _KnownStarts:
    """The earliest offsets of added partitions that one response uses. `missing` collects those that it lacks."""

    def __init__(self, found: _Starts) -> None:
        self.missing: list[TopicIdPartition] = []
        self._found = found

    def of(self, key: TopicIdPartition) -> Offset:
        if key not in self._found:
            self.missing.append(key)
        return self._found.get(key, Offset(0))


class CommittedOffsetsHandler:
    def __init__(
        self,
        *,
        coordinator: GroupCoordinator,
        store: MetadataStore,
        find_starts: Callable[[Collection[TopicIdPartition]], Awaitable[_Starts]],
    ) -> None:
        self._find_starts = find_starts
        self._coordinator = coordinator
        self._store = store

    async def fetch_if_current(
        self, confirm_metadata: Callable[[], Awaitable[bool]], context: RequestContext, request: OffsetFetch
    ) -> OffsetFetchResponse:
        """A coordinator that has missed the recreation of a topic would hand out the offsets of the old one."""
        is_current = await in_slices(self._serves_any, request) and await confirm_metadata()
        fetch, starts = partial(self.fetch, context, request, is_current=is_current), _KnownStarts({})
        response = await in_slices(partial(fetch, starts=starts))
        if not starts.missing:
            return response
        return await in_slices(partial(fetch, starts=_KnownStarts(await self._find_starts(set(starts.missing)))))

    def _serves_any(self, request: OffsetFetch) -> bool:
        return any(self._coordinator.serving(each.group_id) is not None for each in sliced(request.groups))

    def fetch(
        self,
        context: RequestContext,
        request: OffsetFetch,
        *,
        is_current: bool = True,
        starts: _KnownStarts | None = None,
    ) -> OffsetFetchResponse:
        starts = starts or _KnownStarts({})
        groups: list[OffsetFetchGroupResponse] = []
        left_chars = ANSWER_MAX_CHARS
        for wanted in sliced(request.groups):
            if left_chars > 0:
                fetched = self._fetch(wanted, starts, require_stable=request.require_stable, is_current=is_current)
                left_chars -= _size_of(fetched)
            if left_chars <= 0:
                # A group that does not fit is not sent, and later groups are not looked up.
                fetched = OffsetFetchGroupResponse(group_id=wanted.group_id, error_code=ErrorCode.MESSAGE_TOO_LARGE)
            groups.append(fetched)
        return OffsetFetchResponse(groups=tuple(groups))

    def _fetch(
        self, wanted: OffsetFetchGroup, starts: _KnownStarts, *, require_stable: bool, is_current: bool
    ) -> OffsetFetchGroupResponse:
        try:
            check_group_id(wanted.group_id, may_be_empty=True)
            if self._store.image.backup.running and _awaits_offsets(self._store.image, wanted):
                raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
            shard = self._coordinator.shard_of(wanted.group_id)
            if not is_current:
                raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
            missed_before = len(starts.missing)
            fetched = shard.fetch(wanted, require_stable=require_stable, start_of=starts.of)
            # Consumers name their partitions, and must not start out of range. Tools get 0, and so work in an outage.
            if wanted.topics is not None and len(starts.missing) > missed_before:
                raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
            return fetched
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
        for topic in sliced(request.topics):
            found = image.topic_by_name(topic.name)
            existing = range(0 if found is None else len(found.partitions))
            for side, exists in ((known, True), (unknown, False)):
                if partitions := tuple([each for each in sliced(topic.partitions) if (each in existing) is exists]):
                    side.append(replace(topic, partitions=partitions))
        outcome = shard.offsets.delete_offsets(replace(request, topics=tuple(known)))
        if not unknown:
            return outcome
        return self._with_unknown(unknown, outcome)

    @staticmethod
    async def _with_unknown(
        unknown: list[OffsetDeleteTopic], outcome: OffsetDeleteResponse | asyncio.Future[OffsetDeleteResponse]
    ) -> OffsetDeleteResponse:
        answer = outcome if isinstance(outcome, OffsetDeleteResponse) else await outcome
        return answer if answer.error_code is not _NONE else await in_slices(_merged, answer, unknown)


def _merged(answer: OffsetDeleteResponse, unknown: list[OffsetDeleteTopic]) -> OffsetDeleteResponse:
    rows: dict[str, list[OffsetDeletePartitionResponse]] = {}
    for answered in sliced(answer.topics):
        rows.setdefault(answered.name, []).extend(answered.partitions)
    code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    for topic in sliced(unknown):
        refused = [OffsetDeletePartitionResponse(partition=each, error_code=code) for each in sliced(topic.partitions)]
        rows.setdefault(topic.name, []).extend(refused)
    topics = [OffsetDeleteTopicResponse(name=name, partitions=tuple(each)) for name, each in sliced(rows.items())]
    return replace(answer, topics=tuple(topics))


def _size_of(group: OffsetFetchGroupResponse) -> int:
    """The approximate size of the group in a response, in characters."""
    size = len(group.group_id)
    for topic in sliced(group.topics):
        size += len(topic.name) + sum([len(each.metadata or "") + 16 for each in topic.partitions])
    return size


def _awaits_offsets(image: Image, wanted: OffsetFetchGroup) -> bool:
    """Whether a restore has yet to store the offsets in one of the topics. A consumer would reset its position."""
    topics = filter(None, (image.topic_by_name(each.name) for each in sliced(wanted.topics or ())))
    return any(map(restoring_topics.awaits_group_offsets, topics))


def routes(services: Services) -> Routes:
    starts = LogStarts(
        node_id=services.settings.node_id, store=services.store, replicas=services.replicas, peers=services.peers
    )
    handler = CommittedOffsetsHandler(coordinator=services.groups, store=services.store, find_starts=starts.find)
    return {
        OffsetFetch: partial(handler.fetch_if_current, services.confirm_metadata),
        OffsetDelete: handler.delete,
    }
