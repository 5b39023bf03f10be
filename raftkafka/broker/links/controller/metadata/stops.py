"""Stops the topics whose source no longer continues the copy, and marks those that may miss tombstones.

Layer 3. Invariant (L7): a healthy topic is never stopped. Other records at a copied offset are proof. A missing topic,
another topic id or a shorter log may also come from a broker that is starting or cut off, so they must last for a while,
and the source's brokers must agree.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.links.controller.status.progress import Key, Led, Progress
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import SetMirror
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Topic
from raftkafka.metadata.links import MISSES_TOMBSTONES
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster

_log = logging.getLogger("raftkafka.links")

SUSPICION_S: Final = 2.0
ABSENCE_S: Final = 10.0
"""A broker with ZooKeeper may know no topic for some seconds after its start."""
_DELETED: Final = "the topic was deleted at the source"


class Stops:
    def __init__(self, site: ControllerContext, remote: Remote, progress: Progress) -> None:
        self.suspicions: dict[TopicId, tuple[str, float]] = {}
        """The reason, and the loop's time since which there has been one."""
        self._site = site
        self._remote = remote
        self._progress = progress
        self._now = asyncio.get_running_loop().time

    async def look(self, topics: Sequence[Topic], cluster: SourceCluster, held: Led, ends: Mapping[Key, int]) -> None:
        """`held` are reports from before the source told `ends`. Raises ApiError."""
        now = self._now()
        reasons = await in_slices(_reasons, topics, cluster, held, ends)
        self.suspicions = {key: (why, self.suspicions.get(key, (why, now))[1]) for key, why in reasons.items()}
        due = [
            each
            for each in topics
            if (found := self.suspicions.get(each.topic_id))
            and now - found[1] >= (ABSENCE_S if found[0] == _DELETED else SUSPICION_S)
        ]
        if due:
            agreed = await self._remote.agreed_metadata([each.name for each in due])
            again = await in_slices(_reasons, due, agreed, held, await self._progress.read_source_ends(agreed, due))
            # A topic that the user may no longer describe is missing too, until it is asked for by name.
            await self.stop([(each, again[each.topic_id]) for each in due if each.topic_id in again])

    async def stop_diverged(self, topics: Sequence[Topic], led: Led) -> None:
        """Act on what the leaders have found. Raises ApiError."""
        by_id = {each.topic_id: each for each in topics}
        found = {
            row.topic_id: (topic, row.divergence)
            for row in led.values()
            if row.divergence and (topic := by_id[row.topic_id]).mirror and topic.mirror.epoch == row.mirror_epoch
        }
        await self.stop(list(found.values()))
        doubted = {row.topic_id for row in led.values() if row.misses_tombstones}
        if doubted:
            await self._site.commit(lambda image: self._marks([image.topics.get(each) for each in sorted(doubted)]))

    def _marks(self, doubted: Sequence[Topic | None]) -> Iterator[SetMirror]:
        for topic in sliced(doubted):
            if topic is not None and topic.mirror and decide.is_copying(topic) and not topic.mirror.misses_tombstones:
                _log.warning("link %s: topic %s: %s", self._remote.link.name, topic.name, MISSES_TOMBSTONES)
                mirror = replace(topic.mirror, misses_tombstones=True, epoch=topic.mirror.epoch + 1)
                yield SetMirror(topic_id=topic.topic_id, mirror=mirror)

    async def stop(self, reasons: Sequence[tuple[Topic, str]]) -> None:
        if not reasons:
            return
        await self._site.commit(lambda _: [decide.moved(each, MirrorState.STOPPED, why) for each, why in reasons])
        for topic, why in reasons:
            self.suspicions.pop(topic.topic_id, None)
            _log.error("link %s: topic %s is stopped: %s", self._remote.link.name, topic.name, why)


def _reasons(topics: Sequence[Topic], cluster: SourceCluster, held: Led, ends: Mapping[Key, int]) -> dict[TopicId, str]:
    return {each.topic_id: why for each in sliced(topics) if (why := why_not_continued(each, cluster, held, ends))}


def why_not_continued(ours: Topic, cluster: SourceCluster, held: Led, ends: Mapping[Key, int]) -> str | None:
    theirs = cluster.topics.get(ours.name)
    if theirs is None or theirs.error_code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        return _DELETED
    if theirs.error_code:
        return None
    if not decide.is_of(ours, theirs.topic_id) or len(theirs.leaders) < len(ours.partitions):
        return "the topic was deleted and created again at the source"
    for state in ours.partitions:
        key = ours.topic_id, state.index
        if key in held and key in ends and ends[key] < held[key].high_watermark:
            return (
                f"partition {state.index} ends at offset {ends[key]} at the source, and at {held[key].high_watermark} "
                "here: the source has truncated its log, or the topic was created again"
            )
    return None
