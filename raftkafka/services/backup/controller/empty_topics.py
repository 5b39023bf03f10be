"""Asks the leaders which topics are empty, so that a restore can replace them.

Runs on the controller. A topic is *empty* if it has never had a record: all its logs end at offset 0. Invariant:
silence never passes for an empty log. `metadata/decide/replaced_topics.py` has the steps of a replacement.

Nor does a topic count as empty if it belongs to a link, or with `delete.topic.enable=false`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.replaced_topics import may_hold
from raftkafka.metadata.image import Topic
from raftkafka.model.api.backup_steps import FillJob, FillLogs
from raftkafka.model.api.offsets import LATEST, ListOffsets, ListOffsetsPartition
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, Offset, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.peer import FILLS
from raftkafka.services.backup.controller.leader_requests import ask, by_leader, partition_name

LOOKUP_S: Final = 5.0
"""How long a leader may take to report the ends of its logs. The operator waits for the plan."""
_ZERO: Final = Offset(0)

_Keys = Sequence[TopicIdPartition]


async def seemingly_empty(context: ControllerContext, topics: Sequence[Topic]) -> set[TopicId]:
    """Those of these open topics that may be held, and that were empty a moment ago."""
    if not context.live.file.delete_topic_enable:
        return set()
    silent: set[NodeId] = set()

    async def empty_logs(node_id: NodeId, keys: _Keys) -> _Keys:
        if node_id in silent:
            return []
        rows = [ListOffsetsPartition(topic_id=key.topic_id, partition=key.partition, timestamp=LATEST) for key in keys]
        request = ListOffsets(replica_id=context.live.file.node_id, partitions=tuple(rows))
        try:
            response = await ask(context, node_id, request, purpose="log ends", timeout_s=LOOKUP_S)
        except ApiError:
            silent.add(node_id)
            return []
        empty = [row for row in response.partitions if row.error_code is ErrorCode.NONE and row.offset == 0]
        return [TopicIdPartition(row.topic_id, row.partition) for row in empty]

    candidates = await in_slices(lambda: [each for each in sliced(topics) if may_hold(each)])
    return await _empty_among(context, candidates, empty_logs)


async def confirmed_empty(context: ControllerContext, held: Sequence[Topic], restore_id: str) -> set[TopicId]:
    """Those of these held topics that are empty for good. Raises ApiError unless every leader knows of the hold."""

    async def empty_logs(node_id: NodeId, keys: _Keys) -> _Keys:
        # A leader reports the end for such a job only once it refuses the writes of clients.
        jobs = tuple([_job_without_pieces(key) for key in keys])
        request = FillLogs(broker_id=context.live.file.node_id, restore_id=restore_id, jobs=jobs, committing=())
        response = await ask(context, node_id, request, purpose=FILLS)
        image = context.store.image
        for key, log in zip(keys, response.logs, strict=True):
            state = image.partition(key)
            if log.end < 0 or state is None or state.leader_epoch != log.leader_epoch:
                text = f"the leader of {partition_name(image, key)} has not confirmed yet that it is empty"
                raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, text)
        return [key for key, log in zip(keys, response.logs, strict=True) if log.end == 0]

    return await _empty_among(context, held, empty_logs)


def _job_without_pieces(key: TopicIdPartition) -> FillJob:
    return FillJob(
        topic_id=key.topic_id,
        partition=key.partition,
        start=_ZERO,
        end=_ZERO,
        is_whole=True,
        offset=_ZERO,
        pieces=(),
        is_last=False,
    )


async def _empty_among(
    context: ControllerContext, topics: Sequence[Topic], empty_logs: Callable[[NodeId, _Keys], Awaitable[_Keys]]
) -> set[TopicId]:
    """The topics all of whose logs are among the answers of `empty_logs`, which asks one leader."""
    empty = {topic.topic_id for topic in topics}
    unasked = await in_slices(_keys_of, topics)
    while unasked:
        leaders = await in_slices(by_leader, context.store.image, list(unasked))
        answers = await asyncio.gather(
            *[empty_logs(node_id, keys) for node_id, keys in leaders.items()], return_exceptions=True
        )
        for keys, answer in zip(leaders.values(), answers, strict=True):
            if isinstance(answer, BaseException):
                raise answer
            empty -= {key.topic_id for key in set(keys).difference(answer)}
            for key in keys:
                del unasked[key]
    return empty


def _keys_of(topics: Sequence[Topic]) -> dict[TopicIdPartition, None]:
    """The partitions, as an ordered set. May pause."""
    return {TopicIdPartition(each.topic_id, state.index): None for each in topics for state in sliced(each.partitions)}
