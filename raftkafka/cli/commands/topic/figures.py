"""Collects the offsets and sizes for `rk topic describe`, and notes the brokers that have not answered."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.extents import offsets_of, sizes_of, tiers_of
from raftkafka.client.admin.refusals import is_silence
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.backup import RestoreState
from raftkafka.model.errors import ApiError
from raftkafka.operations.terminal.output import say

_ROUNDS: Final = 5
"""Each takes a part of the timeout, and begins with the leaders of that moment."""


class Figures(NamedTuple):
    topics: Sequence[TopicMetadata]
    columns: Sequence[dict[TopicPartition, Any]]
    """The start offsets, end offsets, sizes and tiers."""
    unanswered: Sequence[TopicPartition]
    """These partitions have a leader, and lack a figure that the user may see."""


async def figures_of(admin: Admin, topics: Sequence[TopicMetadata], timeout_s: float) -> Figures:
    """Waits up to `timeout_s` for a silent leader to answer or to be replaced. Raises ApiError."""
    if not topics:
        return Figures((), (), ())
    now = asyncio.get_running_loop().time
    deadline, wait_s = now() + timeout_s, timeout_s / _ROUNDS
    while True:
        next_round = now() + wait_s
        found = await _ask(admin, topics, wait_s)
        if not found.unanswered or max(now(), next_round) >= deadline:
            return found
        await asyncio.sleep(max(0, next_round - now()))
        topics = await admin.describe_topics([each.name for each in topics])


async def _ask(admin: Admin, topics: Sequence[TopicMetadata], wait_s: float) -> Figures:
    of_sizes: list[Exception] = []
    of_tiers: list[Exception] = []

    async def sizes_and_tiers() -> tuple[dict[TopicPartition, int], dict[TopicPartition, Any], bool]:
        """Both need DESCRIBE on the cluster, and a refusal of the second would reach the audit log."""
        sizes = await sizes_of(admin, topics, wait_s, of_sizes.append)
        is_refused = not all(map(is_silence, of_sizes))
        return sizes, {} if is_refused else await tiers_of(admin, topics, wait_s, of_tiers.append), is_refused

    starts, ends, (sizes, tiers, is_refused) = await asyncio.gather(
        offsets_of(admin, topics, EARLIEST, wait_s), offsets_of(admin, topics, LATEST, wait_s), sizes_and_tiers()
    )
    ending = topics
    if len(ends) < len(starts) and not is_refused:
        # A topic that is being restored has no end, and hides those of its leaders.
        with suppress(ApiError, TimeoutError):
            last = (await asyncio.wait_for(admin.describe_backup(), wait_s)).restore
            if last is not None and last.state is RestoreState.RUNNING:
                say(f"{last.new_name or 'the cluster'} is being restored; see `rk backup status`")
                ending = [each for each in topics if last.new_name not in ("", each.name)]
                ends = await offsets_of(admin, ending, LATEST, wait_s)
    led = _led(topics)
    unanswered = (led - starts.keys()) | (_led(ending) - ends.keys())
    if of_sizes and not is_refused:
        unanswered |= led - sizes.keys()
    if any(map(is_silence, of_tiers)):
        unanswered = led
    return Figures(topics, (starts, ends, sizes, tiers), sorted(unanswered))


def _led(topics: Sequence[TopicMetadata]) -> set[TopicPartition]:
    return {TopicPartition(it.name, each.partition) for it in topics for each in it.partitions if each.leader_id >= 0}
