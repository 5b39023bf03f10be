"""Adds the replicas that mirrored topics lack, and notes those that stay short. Layer 3. It never removes a replica."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import Final

from raftkafka.broker.links.site import Site
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.decide import mirror_replicas
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster

LASTING_S: Final = 5.0
"""A shortage must last this long, because a partition whose move ends at the source briefly has too many replicas."""
MOVES_MAX: Final = 16
"""No replica is added while this many partitions of the link are moving, because these copies are not throttled."""


class Replicas:
    """`remarks` say, by topic, that it has fewer replicas than at the source."""

    def __init__(self, site: Site) -> None:
        self.remarks: dict[str, list[str]] = {}
        self._site = site
        self._short_since: dict[tuple[TopicId, int], float] = {}
        """By topic and the number of replicas that it can get."""
        self._now = asyncio.get_running_loop().time

    def compare(self, cluster: SourceCluster, mirrors: Sequence[Topic]) -> None:
        """May pause."""
        image, now = self._site.store.image, self._now()
        brokers = mirror_replicas.broker_count(image)
        remarks, short_since = {}, {}
        for ours in sliced(mirrors):
            theirs = cluster.topics.get(ours.name)
            if theirs is None or theirs.error_code or not decide.is_of(ours, theirs.topic_id):
                continue
            count, there = mirror_replicas.fewest_replicas(ours), theirs.replication_factor
            wanted = min(max(there, self._site.live.file.default_replication_factor), brokers)
            if count < wanted:
                key = ours.topic_id, wanted
                short_since[key] = self._short_since.get(key, now)
            if count < there:
                remarks[ours.name] = [self._remark(ours, count, there, brokers)]
        self.remarks, self._short_since = remarks, short_since

    def _remark(self, topic: Topic, count: int, there: int, brokers: int) -> str:
        text = f"{count} replica{'s' * (count > 1)} here and {there} at the source"
        if count >= brokers:
            text += ", because this cluster has no more brokers"
        else:
            text += "; until the promotion, the link adds replicas on brokers that run and have free space"
        least = int(topic.configs.get("min.insync.replicas", self._site.live.log.min_insync_replicas))
        return f"{text}; min.insync.replicas={least} counts as {count}" if least > count else text

    async def add(self, mirrors: Sequence[Topic]) -> None:
        """Begin to add the replicas that `compare` has missed for a while. Raises ApiError."""
        lasting = self._now() - LASTING_S
        due = dict([key for key, since in self._short_since.items() if since <= lasting])
        if not due or (room := MOVES_MAX - await in_slices(_moving, mirrors)) <= 0:
            return
        await self._site.disks.glance()
        plan = partial(self._added, due, room)
        if await in_slices(list, plan(self._site.store.image)):
            await self._site.commit(plan)

    def _added(self, due: Mapping[TopicId, int], room: int, image: Image) -> Iterator[Command]:
        full = self._site.disks.shares()
        commands = (
            command
            for topic_id, factor in sliced(due.items())
            if (topic := image.topics.get(topic_id)) is not None and decide.is_copying(topic)
            for command in mirror_replicas.add_replicas(image, topic, factor, avoided=full)
        )
        return islice(commands, room)


def _moving(topics: Sequence[Topic]) -> int:
    return sum([bool(each.adding) for topic in sliced(topics) for each in topic.partitions])
