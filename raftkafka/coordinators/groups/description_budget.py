"""Limits the size of a response that describes groups, so that it outgrows neither memory nor its frame."""

from __future__ import annotations

from typing import Final

from raftkafka.model.context import RequestContext
from raftkafka.model.ids import GroupId

ANSWER_MAX_BYTES: Final = 8 << 20
"""For a native response, and for the groups that a Kafka request names again."""
KAFKA_ANSWER_MAX_BYTES: Final = 100 << 20
"""Kafka's clients ask for all groups of a coordinator at once, and cannot ask for the rest. librdkafka, sarama and
franz-go read no larger response by default.
"""


class DescriptionBudget:
    """The room left in one response. The limits are approximate: the last description may exceed them."""

    def __init__(self, context: RequestContext) -> None:
        self._left_bytes = ANSWER_MAX_BYTES if context.kafka_version < 0 else KAFKA_ANSWER_MAX_BYTES
        self._left_for_repeats_bytes = ANSWER_MAX_BYTES
        self._described: set[GroupId] = set()

    def has_room_for(self, group_id: GroupId) -> bool:
        return self._left_bytes > 0 and (group_id not in self._described or self._left_for_repeats_bytes > 0)

    def spend(self, group_id: GroupId, size_bytes: int) -> None:
        self._left_bytes -= size_bytes
        if group_id in self._described:
            self._left_for_repeats_bytes -= size_bytes
        self._described.add(group_id)
