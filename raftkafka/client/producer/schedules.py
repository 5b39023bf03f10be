"""Prepares the schedules of a producer's delayed records.

Invariant: the producer writes a delayed record only to a topic that delivers it. An older cluster would create an
ordinary topic for the schedule's name, so that name stays out of the router's requests until the schedule exists.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Final

from raftkafka.client.connection.router import Router
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.schedules import DescribeSchedules, SchedulePartition
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.escaping import shell_command
from raftkafka.model.ids import PartitionIndex

ASK_TIMEOUT_S: Final = 10.0
_DENIED: Final = (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)


class Schedules:
    """The schedules of one run of a producer.

    `targets` maps each schedule that `delay` or `at` has named to its target. The producer adds to it, from any thread.
    `on_outcome` is called when a schedule is ready or refused.
    """

    def __init__(self, router: Router, targets: Mapping[str, str], on_outcome: Callable[[], None]) -> None:
        self._router = router
        self._targets = targets
        self._on_outcome = on_outcome
        self._ready: set[str] = set()
        self._attempts: dict[str, asyncio.Task[None]] = {}
        self._refusals: dict[str, ApiError] = {}
        self._failures: dict[str, RaftKafkaError] = {}
        """Why the last attempt has failed, if another one may succeed."""

    def unprepared_target(self, topic: str) -> str | None:
        """The target of a schedule that is not ready yet; None for any other topic."""
        return None if topic in self._ready else self._targets.get(topic)

    def prepare(self, schedule: str) -> ApiError | None:
        """Begin an attempt unless one is under way, or return the refusal that has ended the last one.

        The target must exist, because the schedule gets its number of partitions. A refusal is returned only once: an
        operator may have removed its cause before the next record.
        """
        if (refusal := self._refusals.pop(schedule, None)) is not None:
            return refusal
        if (last := self._attempts.get(schedule)) is None or last.done():
            self._attempts[schedule] = asyncio.get_running_loop().create_task(self._attempt(schedule))
        return None

    def timed_out(self, schedule: str) -> ApiError:
        """The error for records that have waited too long for the schedule."""
        why = self._failures.get(schedule, "the cluster has not answered")
        return ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the schedule {schedule!r} is not ready: {why}; not sent")

    async def stop(self) -> None:
        attempts = list(self._attempts.values())
        for each in attempts:
            each.cancel()
        await asyncio.gather(*attempts, return_exceptions=True)

    async def _attempt(self, schedule: str) -> None:
        try:
            await self._provide(schedule)
            await self._check_delivers(schedule)
            self._ready.add(schedule)
        except RaftKafkaError as error:
            if not isinstance(error, ApiError) or _may_pass(error.code):
                # Waiting records keep the router refreshing, with its back-off, and each refresh leads to `prepare`.
                self._failures[schedule] = error
                return
            self._refusals[schedule] = error
        self._on_outcome()
        self._refusals.pop(schedule, None)  # if no record waits any more

    async def _provide(self, schedule: str) -> None:
        """Create the schedule if it is missing. Unlike automatic creation, this works with any settings."""
        lookup = Metadata(topics=(schedule,), allow_auto_topic_creation=False)
        (found,) = (await self._router.ask_any(lookup, timeout_s=ASK_TIMEOUT_S)).topics
        code, message = found.error_code, None
        if code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            creation = CreateTopics(topics=(NewTopic(name=schedule),))
            (created,) = (await self._router.ask_any(creation, timeout_s=ASK_TIMEOUT_S)).topics
            code, message = created.error_code, created.error_message
        if code in _DENIED:
            create = shell_command("rk topic create", schedule)
            allow = shell_command("rk acl allow write", user="USER", topic=schedule)
            text = f"this user may not create or use the schedule {schedule!r}. An operator must run `{create}`"
            raise ApiError(code, f"{text} if it is missing, and `{allow}`")
        if code not in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS):
            raise ApiError(code, f"the schedule {schedule!r} cannot be created: {message or code.name}")

    async def _check_delivers(self, schedule: str) -> None:
        """Another client may have created an ordinary topic of this name before the cluster was upgraded."""
        router = self._router
        router.track((schedule,))
        await router.refreshed(timeout_s=ASK_TIMEOUT_S)
        topic = router.view.topic(schedule)
        if topic is None or not (led := topic.led_partitions()):
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "it has no leader")
        row = SchedulePartition(topic_id=topic.topic_id, partition=PartitionIndex(led[0]))
        leader = await router.channel(topic.partitions[led[0]].leader)
        (described,) = (await leader.request(DescribeSchedules(partitions=(row,)), timeout_s=ASK_TIMEOUT_S)).partitions
        code = described.error_code
        if code is ErrorCode.INVALID_TOPIC_EXCEPTION:
            delete = shell_command("rk topic delete", schedule)
            raise ApiError(code, f"{schedule!r} is an ordinary topic, which delivers nothing. Remove it: `{delete}`")
        if code not in (ErrorCode.NONE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS):
            raise ApiError(code, described.error_message or code.name)


def _may_pass(code: ErrorCode) -> bool:
    return code.retriable or code is ErrorCode.BROKER_NOT_AVAILABLE
