"""Sends copied offsets to the coordinators of their groups here, in requests of bounded size."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.offset_parts import bytes_of, split
from raftkafka.coordinators.rules.groups.partition_of import partition_of
from raftkafka.metadata.image import Image
from raftkafka.model.api.mirrors import CopiedGroup, CopyOffsets
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_OFFSET, NodeId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.peer import PeerUnavailableError

PURPOSE: Final = "copied offsets"
COPY_TIMEOUT_S: Final = 10.0
REQUEST_BYTES: Final = 256 << 10
"""As `bytes_of` counts them, so a request also has less than 700 offsets. It is encoded in one turn of the loop."""

_REASONS: Final = {
    ErrorCode.NON_EMPTY_GROUP: "it has members here, or has read further here",
    ErrorCode.GROUP_ID_NOT_FOUND: "a group of another kind has its name here",
    ErrorCode.INVALID_COMMIT_OFFSET_SIZE: f"one offset with its metadata exceeds max.message.bytes of {OFFSETS_TOPIC}",
}

Outcomes = dict[str, ApiError | None]
"""None for a group whose offsets are all stored."""
_Requests = list[list[CopiedGroup]]


def may_pass(error: ApiError) -> bool:
    """Whether sending the offsets again may succeed."""
    return error.code.retriable or error.code is ErrorCode.UNKNOWN_SERVER_ERROR


async def send(context: ControllerContext, groups: Sequence[CopiedGroup]) -> Outcomes:
    """Have the coordinators store these offsets. Each coordinator gets its requests one after another."""
    if groups and OFFSETS_TOPIC not in context.store.image.topic_ids:
        await context.create_offsets_topic()
    outcomes: Outcomes = dict.fromkeys([each.group_id for each in groups])

    def fail(group: str, error: ApiError) -> None:
        """A promotion must wait if any part may still be stored."""
        before = outcomes[group]
        if before is None or before.code is ErrorCode.NON_EMPTY_GROUP or may_pass(error):
            outcomes[group] = error

    async def send_to(node_id: NodeId | None, requests: _Requests) -> None:
        """Once the coordinator is known to be absent, the remaining requests fail without being sent."""
        absence = None if node_id is not None else _unavailable(f"its partition of {OFFSETS_TOPIC} here has no leader")
        for parts in requests:
            errors: Sequence[ApiError | None] = [absence] * len(parts)
            if node_id is not None and absence is None:
                try:
                    errors = await _ask(context, node_id, parts)
                    runner.progressed()
                except PeerUnavailableError as error:
                    absence = _unavailable(f"its coordinator here does not answer: {error}")
                    errors = [absence] * len(parts)
            for part, failure in zip(parts, errors, strict=True):
                if failure is not None:
                    fail(part.group_id, failure)

    bytes_max = min(REQUEST_BYTES, context.live.file.network.request_max_bytes // 2)
    for some in await in_slices(_low_offsets_apart, groups):
        by_node = await in_slices(_by_coordinator, context.store.image, some, bytes_max)
        await asyncio.gather(*[send_to(*each) for each in by_node.items()])
    return outcomes


def _low_offsets_apart(groups: Sequence[CopiedGroup]) -> tuple[list[CopiedGroup], list[CopiedGroup]]:
    """A coordinator of release 0.6.0 hangs up on an offset below -1, which must not hold back the other groups."""
    usual: list[CopiedGroup] = []
    low: list[CopiedGroup] = []
    for group in sliced(groups):
        is_low = any(each.offset < NO_OFFSET for topic in group.topics for each in topic.partitions)
        (low if is_low else usual).append(group)
    return usual, low


async def _ask(context: ControllerContext, node_id: NodeId, parts: list[CopiedGroup]) -> list[ApiError | None]:
    """Raises PeerUnavailableError."""
    request = CopyOffsets(broker_id=context.live.file.node_id, groups=tuple(parts))
    try:
        response = await context.peers.request(node_id, request, timeout_s=COPY_TIMEOUT_S, purpose=PURPOSE)
    except ApiError as error:
        return [_unavailable(f"its coordinator here, node {node_id}, refuses the request: {error}")] * len(parts)
    errors = {
        code: ApiError(code, _REASONS.get(code, f"its coordinator here, node {node_id}, answers {code.name}"))
        for code in filter(None, set(response.error_codes))
    }
    return [errors.get(each) for each in response.error_codes]


def _unavailable(reason: str) -> ApiError:
    return ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, reason)


def _by_coordinator(image: Image, groups: Sequence[CopiedGroup], bytes_max: int) -> dict[NodeId | None, _Requests]:
    """None stands for the groups without a coordinator."""
    offsets_topic = image.topic_by_name(OFFSETS_TOPIC)
    leaders = [] if offsets_topic is None else [each.leader for each in offsets_topic.partitions]
    by_node: dict[NodeId | None, _Requests] = {}
    free_bytes: dict[NodeId | None, int] = {}  # In the last request of each node.
    for group in sliced(groups):
        leader = leaders[partition_of(group.group_id, len(leaders))] if leaders else None
        node_id = leader if leader in image.brokers else None
        for part in split(group.group_id, [(t, list(t.partitions)) for t in group.topics], bytes_max=bytes_max):
            size = sum([bytes_of(group.group_id, rows) for _, rows in part])
            if size > free_bytes.get(node_id, 0):
                by_node.setdefault(node_id, []).append([])
                free_bytes[node_id] = bytes_max
            free_bytes[node_id] -= size
            topics = [replace(topic, partitions=tuple(rows)) for topic, rows in part]
            by_node[node_id][-1].append(replace(group, topics=tuple(topics)))
    return by_node
