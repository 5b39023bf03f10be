"""Fails a command whose result lacks the partitions without a leader, after it has printed the rest."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode

_NAMED_MAX: Final = 10


def named(partitions: Iterable[TopicPartition]) -> str:
    names = [str(each) for each in sorted(set(partitions))]
    more = f" and {len(names) - _NAMED_MAX} more" if len(names) > _NAMED_MAX else ""
    return ", ".join(names[:_NAMED_MAX]) + more


def check_none(leaderless: Iterable[TopicPartition]) -> None:
    """Raises ApiError: LEADER_NOT_AVAILABLE."""
    if names := named(leaderless):
        raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"the result is incomplete: there is no leader for {names}")


async def check_deleted(admin: Admin, unanswered: Iterable[TopicPartition]) -> None:
    """Like `check_none`, for partitions that may have been deleted instead."""
    if wanted := set(unanswered):
        topics = await admin.known_topics({each.topic for each in wanted})
        check_none(wanted & {TopicPartition(it.name, each.partition) for it in topics for each in it.partitions})
