"""`__consumer_offsets` and `__transaction_state`: which partition a group or a transactional id belongs to, and the
creation of the topic on first use.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import lru_cache
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.coordinators.rules.groups.partition_of import partition_of
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, TopicId, TopicIdPartition


def _place_of(key: str, topic_id: TopicId, partitions: int) -> TopicIdPartition:
    return TopicIdPartition(topic_id, partition_of(key, partitions))


_recent_place_of: Final = lru_cache(1_024)(_place_of)
"""Each write of a busy group asks several times, and the hash takes a step for each character."""
_RECENT_CHARS_MAX: Final = 255


class InternalTopic:
    """One creation at a time, however many clients ask."""

    def __init__(
        self, *, store: MetadataStore, channel: ControllerChannel, topic: Callable[[], NewTopic], timeout_s: float
    ) -> None:
        """`topic` returns the specification to create it with, which depends on the size of the cluster."""
        self._store = store
        self._channel = channel
        self._topic = topic
        self.name = topic().name
        self._timeout_s = timeout_s
        self._creating: asyncio.Task[None] | None = None
        self._problems = node_problems()
        self._problem_key = ProblemKey(TaskKind.INTERNAL_TOPIC, self.name)
        store.subscribe(self._on_change)

    @property
    def exists(self) -> bool:
        return self.name in self._store.image.topic_ids

    def partition_of(self, key: str) -> TopicIdPartition | None:
        """Where the records of `key` belong; None while there is no such topic."""
        topic = self._store.image.topic_by_name(self.name)
        if topic is None:
            return None
        place_of = _recent_place_of if len(key) <= _RECENT_CHARS_MAX else _place_of
        return place_of(key, topic.topic_id, len(topic.partitions))

    def count_led_by(self, node_id: NodeId) -> int:
        """How many partitions the image assigns to this leader. Each needs a loaded shard for a complete listing."""
        topic = self._store.image.topic_by_name(self.name)
        return 0 if topic is None else sum(each.leader == node_id for each in topic.partitions)

    def listing_code(self) -> ErrorCode:
        """Tells clients that no broker can list the keys of some partition."""
        return ErrorCode.COORDINATOR_NOT_AVAILABLE if self.count_led_by(NO_NODE) else ErrorCode.NONE

    async def create(self) -> None:
        """Try to create the topic with its own settings. A failure enters the table of problems, and the topic stays missing."""
        if self._creating is None:
            self._creating = background.start(TaskKind.INTERNAL_TOPIC, self._create, of=self.name)
        await asyncio.shield(self._creating)

    async def require(self, key: str) -> PartitionState:
        """The partition of `key` as the image has it; the topic is created first where there is none.

        Raises:
            ApiError: COORDINATOR_NOT_AVAILABLE, it cannot be created now (too few brokers, no controller).
        """
        if not self.exists:
            await self.create()
        return self.state_of(key)

    def state_of(self, key: str) -> PartitionState:
        """Like `require`, but creates nothing."""
        partition = self.partition_of(key)
        state = None if partition is None else self._store.image.partition(partition)
        if state is None:
            problem = self._problems.get(self._problem_key)
            cause = "" if problem is None else problem.causes[0]
            raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"{self.name} does not exist yet: {cause}")
        return state

    def _on_change(self, image: Image, changes: Changes) -> None:
        """Any broker may create the topic."""
        if self.name in image.topic_ids:
            self._problems.solve(self._problem_key)

    async def _create(self) -> None:
        try:
            cause = await self._ask()
        except ApiError as error:
            cause = str(error)
        finally:
            self._creating = None
        if cause and not self.exists:
            # Only clients repeat the attempt, so the problem ends when they stop asking.
            self._problems.note(self._problem_key, cause, grace_s=runner.GRACE_S, lasts_s=runner.GRACE_S)

    async def _ask(self) -> str:
        """Ask the controller to create the topic. Returns why it is still missing, or an empty string."""
        answer = await self._channel.ask(
            CreateTopics(topics=(self._topic(),)), timeout_s=self._timeout_s, purpose="forward"
        )
        (created,) = answer.topics
        if created.error_code not in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS):
            return created.error_message or created.error_code.name
        known = await self._store.wait_for(lambda image: self.name in image.topic_ids, timeout_s=self._timeout_s)
        return "" if known else "it was created, but is not in this broker's metadata yet"
