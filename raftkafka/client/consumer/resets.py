"""Gives a new position to a partition that has lost its own, and says so.

Invariant: a consumer never skips or repeats records by its reset policy without a warning. "latest" says where a
consumer begins. It skips no record that was written behind a position that the consumer has had.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from typing import Final

from raftkafka.client.connection.cluster_view import ClusterView
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TimestampMs, TopicId

_log = logging.getLogger("raftkafka.client")

_RESETS: Final = {
    LATEST: "reading starts at the end, and skips the records before it (auto_offset_reset is 'latest')",
    EARLIEST: "reading starts at the first record that is left",
}


class Resets:
    """`states` are the assigned partitions. `reset_to` is LATEST, EARLIEST, or None to `fail` a partition instead."""

    def __init__(
        self,
        *,
        view: ClusterView,
        states: Mapping[TopicPartition, PartitionFetch],
        reset_to: TimestampMs | None,
        fail: Callable[[PartitionFetch, ApiError], None],
    ) -> None:
        self.topic_ids: dict[str, TopicId] = {}
        """The topics to which the positions belong."""
        self.on_recreated: Callable[[list[TopicPartition]], None] = self._lose_positions
        """Gets the partitions that need a new position, because their topic was deleted and created again."""
        self._view = view
        self._states = states
        self._reset_to = reset_to
        self._fail = fail
        self._topics: tuple[str, ...] = ()
        self._uncommitted: set[PartitionFetch] = set()
        self._recreated: dict[PartitionFetch, int] = {}
        """The partitions whose topic is new since they had a position, each with its generation at that moment."""
        self._out_of_range: dict[PartitionFetch, tuple[int, int]] = {}
        """The lost offsets that may lie on either side of their log, each with the generation of its lookup."""

    def reassigned(self, tracked: frozenset[str]) -> None:
        """The ids of the `tracked` topics stay, since a rebalance may bring their partitions back."""
        self._topics = tuple(dict.fromkeys(each.topic for each in self._states))
        self.topic_ids = {name: topic_id for name, topic_id in self.topic_ids.items() if name in tracked}
        assigned = set(self._states.values())
        self._uncommitted &= assigned
        self._recreated = {each: fact for each, fact in self._recreated.items() if each in assigned}
        self._out_of_range = {each: fact for each, fact in self._out_of_range.items() if each in assigned}

    def lose_position(self, state: PartitionFetch, reason: str) -> None:
        """The partition has no valid position: apply the reset policy, or fail if there is none."""
        reset_to = self._reset_to
        if reset_to is None:
            self._fail(state, ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, reason))
        else:
            state.reset(EARLIEST if self._recreated.pop(state, None) == state.generation else reset_to)

    def start_without_commit(self, state: PartitionFetch) -> None:
        """The group has no offset. It is new, or its offset has expired, which the client cannot tell apart."""
        reason = f"the group has committed nothing in {state.topic_partition}, and auto_offset_reset is 'none'"
        self.lose_position(state, reason)
        if state.reset_to == LATEST:
            self._uncommitted.add(state)

    def looked_up(self, states: list[PartitionFetch]) -> None:
        for state in states:
            offset, generation = self._out_of_range.pop(state, (-1, None))
            if generation == state.generation - 1:  # only the lookup has moved it since
                is_overtaken = offset < state.fetch_offset
                self._reset_out_of_range(state, offset, EARLIEST if is_overtaken else LATEST)
        skipping = [str(each.topic_partition) for each in states if each in self._uncommitted and each.began_at > 0]
        self._uncommitted.difference_update(states)
        if skipping:
            more = f" and {len(skipping) - 1} more" if len(skipping) > 1 else ""
            _log.warning("the group has no committed offset in %s%s: %s", skipping[0], more, _RESETS[LATEST])

    def out_of_range(self, state: PartitionFetch) -> None:
        offset, reset_to = state.fetch_offset, self._reset_to
        if reset_to is None:
            self.lose_position(state, f"offset {offset} of {state.topic_partition} is out of range")
        elif reset_to == LATEST and not state.is_sought:
            # Retention may have overtaken the position. The start of the log tells.
            state.unsettle()
            state.reset(EARLIEST)
            self._out_of_range[state] = offset, state.generation
        else:
            self._reset_out_of_range(state, offset, reset_to)

    def _reset_out_of_range(self, state: PartitionFetch, offset: int, reset_to: TimestampMs) -> None:
        _log.warning("offset %d of %s is out of range: %s", offset, state.topic_partition, _RESETS[reset_to])
        state.unsettle()
        state.reset(reset_to)

    def notice_recreated(self) -> None:
        """A position in a deleted topic means nothing in a new topic with its name."""
        for name in self._topics:
            topic = self._view.topic(name)
            if topic is None or self.topic_ids.setdefault(name, topic.topic_id) == topic.topic_id:
                continue
            self.topic_ids[name] = topic.topic_id
            text = (
                "topic %r was deleted and created again: reading starts at its committed offsets, or at its beginning"
            )
            _log.warning(text, name)
            states = [each for each in self._states.values() if each.topic_partition.topic == name]
            # An application that has just sought may know of the new topic.
            outdated = [each for each in states if not each.is_sought and each.reset_to is None]
            for state in outdated:
                state.unsettle()
                state.seek(-1)
                state.began_at = state.high_watermark = state.tried_epoch = -1
                self._recreated[state] = state.generation
            self.on_recreated([each.topic_partition for each in outdated])

    def _lose_positions(self, partitions: list[TopicPartition]) -> None:
        for each in partitions:
            self.lose_position(self._states[each], f"the topic of {each} was deleted and created again")
