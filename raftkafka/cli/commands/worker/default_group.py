"""Decides whether a queue keeps its jobs for the default group, which `enqueue` names in each new queue.

Invariant: a queue names the default group if that group reads it. A worker of another group removes the name, and then
looks for the group's start. A worker of the default group starts, and then looks for the name. So one of them sees the other.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import Collection
from contextlib import suppress
from itertools import count
from random import Random
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.job_topics import JobTopic, is_refusal
from raftkafka.client.jobs.calls import DEFAULT_GROUP
from raftkafka.model.api.configs import AlterableConfig, AlterOperation
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, RaftKafkaError
from raftkafka.model.queues import GROUPS_CONFIG

LOOKS: Final = Backoff(first_s=0.5, max_s=30)


async def release(admin: Admin, topic: str) -> None:
    """If the group has never read the queue, it would keep all jobs there for ever. Raises ApiError."""
    if topic in await _started(admin):
        return
    queue = JobTopic(admin, topic, DEFAULT_GROUP, {})
    await queue.alter(AlterableConfig(name=GROUPS_CONFIG, operation=AlterOperation.SUBTRACT, value=DEFAULT_GROUP))
    if topic in await _started(admin):
        await queue.alter(AlterableConfig(name=GROUPS_CONFIG, operation=AlterOperation.APPEND, value=DEFAULT_GROUP))


async def confirm(admin: Admin, topics: Collection[str]) -> None:
    """For a worker of the default group. Returns when the group has started in all these queues, and they name it."""
    left, random = set(topics), Random()
    for looks in count(1):
        if not left:
            return
        await sleep(LOOKS.delay_s(looks, random))
        with suppress(RaftKafkaError):  # the next look tries again
            for topic in sorted(left & await _started(admin)):
                await _keep(JobTopic(admin, topic, DEFAULT_GROUP, {}))
                left.remove(topic)


async def _keep(queue: JobTopic) -> None:
    try:
        await queue.keep(await queue.own_configs())
    except ApiError as error:
        if not is_refusal(error):  # only an operator can help after a refusal
            raise


async def _started(admin: Admin) -> set[str]:
    offsets = await admin.list_share_group_offsets(DEFAULT_GROUP)
    return {place.topic for place, each in offsets.items() if each.start_offset is not None}
