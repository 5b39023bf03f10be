"""Keeps the group `GROUP.redrive` from losing its offsets while the share group `GROUP` exists.

That group has no members and no lag, so it looks unused. Without its offsets, the next redrive would send every dead
letter again, and finished jobs would run twice. An operator who wants that resets the offsets.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.shares.dead_letters import keeps_redrive_progress
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.groups import DeletedGroup, DeleteGroups, DeleteGroupsResponse
from raftkafka.model.api.share_groups import (
    DeleteShareGroupOffsets,
    DeleteShareGroupOffsetsResponse,
    ShareGroupDescribe,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.model.redrives import redriven_group, why_progress_stays
from raftkafka.model.slices import sliced
from raftkafka.ports.peer import PeerUnavailableError

PURPOSE: Final = "redrive progress"
TIMEOUT_S: Final = 5.0

_DeleteGroups = Callable[[RequestContext, DeleteGroups], Awaitable[DeleteGroupsResponse]]
_DeleteOffsets = Callable[
    [RequestContext, DeleteShareGroupOffsets],
    DeleteShareGroupOffsetsResponse | asyncio.Future[DeleteShareGroupOffsetsResponse],
]


class RedriveProgress:
    """Stands before the handlers that delete a group or its start offsets."""

    def __init__(self, services: Services) -> None:
        self._node_id = services.settings.node_id
        self._coordinator = services.groups
        self._store = services.store
        self._peers = services.peers

    async def delete_groups(
        self, delete: _DeleteGroups, context: RequestContext, request: DeleteGroups
    ) -> DeleteGroupsResponse:
        """A group that may keep progress comes last, because the request may also delete its owner."""
        names = request.groups_names
        last = await in_slices(lambda: {each: None for each in sliced(names) if redriven_group(each)})
        if not last:
            return await delete(context, request)
        others = await in_slices(lambda: tuple([each for each in sliced(names) if each not in last]))
        first = (await delete(context, DeleteGroups(groups_names=others))).results
        results = {each.group_id: each for each in first}
        for name in last:
            try:
                await self._check(name)
                (results[name],) = (await delete(context, DeleteGroups(groups_names=(name,)))).results
            except ApiError as error:
                results[name] = DeletedGroup(group_id=name, error_code=error.code)
        return DeleteGroupsResponse(results=await in_slices(lambda: tuple([results[each] for each in sliced(names)])))

    def delete_offsets(
        self, delete: _DeleteOffsets, context: RequestContext, request: DeleteShareGroupOffsets
    ) -> DeleteShareGroupOffsetsResponse | Awaitable[DeleteShareGroupOffsetsResponse]:
        async def checked() -> DeleteShareGroupOffsetsResponse:
            try:
                await self._check(request.group_id, frozenset(request.topic_names))
            except ApiError as error:
                return DeleteShareGroupOffsetsResponse(error_code=error.code, error_message=error.message)
            outcome = await in_slices(delete, context, request)
            return await outcome if isinstance(outcome, asyncio.Future) else outcome

        return checked() if redriven_group(request.group_id) else delete(context, request)

    async def _check(self, group_id: GroupId, topics: Collection[str] | None = None) -> None:
        """Raises ApiError: POLICY_VIOLATION if the group must keep its offsets in one of these topics, or of all."""
        owner = GroupId(redriven_group(group_id) or "")
        if await in_slices(self._has_passed_letters, group_id, topics) and await self._exists(owner):
            raise ApiError(ErrorCode.POLICY_VIOLATION, why_progress_stays(group_id))

    def _has_passed_letters(self, group_id: GroupId, topics: Collection[str] | None) -> bool:
        return any(
            snapshot.is_readable(each.snapshot) and snapshot.summary(each.snapshot).start_offset > 0
            for topic in sliced(self._coordinator.shard_of(group_id).share_states.stored(group_id, None))
            if topic.topic_id is not None
            and keeps_redrive_progress(self._store.image, group_id, topic.topic_id)
            and (topics is None or topic.name in topics)
            for each in sliced(topic.partitions)
        )

    async def _exists(self, owner: GroupId) -> bool:
        """Raises ApiError (COORDINATOR_NOT_AVAILABLE) if its coordinator does not tell."""
        leader = self._coordinator.topic.state_of(owner).leader
        try:
            if leader == self._node_id:
                await in_slices(self._coordinator.shard_of(owner).shares.described, owner, include_history=False)
                return True
            request = ShareGroupDescribe(group_ids=(owner,))
            response = await self._peers.request(leader, request, timeout_s=TIMEOUT_S, purpose=PURPOSE)
            code = response.groups[0].error_code
        except ApiError as error:
            code = error.code
        except PeerUnavailableError:
            code = ErrorCode.COORDINATOR_NOT_AVAILABLE
        if code not in (ErrorCode.NONE, ErrorCode.GROUP_ID_NOT_FOUND):
            raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"the coordinator of group {owner!r} does not respond")
        return code is ErrorCode.NONE
