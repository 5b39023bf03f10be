"""Stops the topics whose source no longer continues the copy, and flags those that may miss tombstones.

Invariant (L7): a healthy topic is never stopped. Other records at a copied offset are proof. A missing topic,
another topic id or a shorter log may also come from a broker that is starting or cut off, so they must last for a while,
and the source's brokers must agree.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import SetMirror
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import MISSES_TOMBSTONES
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster
from raftkafka.services.links.controller.status.lag import Key, Led, Progress
from raftkafka.services.links.source_cluster import Remote

_log = logging.getLogger("raftkafka.links")

SUSPICION_S: Final = 2.0
"""How long a suspicion must last before the brokers of the source are asked to confirm it."""
ABSENCE_S: Final = 10.0
"""The same for a missing topic. A broker with ZooKeeper may know no topic for some seconds after its start."""
_DELETED: Final = "the topic was deleted at the source"


class Suspicion(NamedTuple):
    """An unconfirmed reason to stop a topic. `since` is the loop's time since which the topic has had any such reason."""

    reason: str
    since: float


class TopicStopper:
    """Decides which topics of one link stop. Its methods raise ApiError."""

    def __init__(self, context: ControllerContext, remote: Remote, progress: Progress) -> None:
        self.suspicions: dict[TopicId, Suspicion] = {}
        self._context = context
        self._remote = remote
        self._progress = progress
        self._now = asyncio.get_running_loop().time

    async def look(
        self, topics: Sequence[Topic], cluster: SourceCluster, reports: Led, source_ends: Mapping[Key, int]
    ) -> None:
        """Renew the suspicions, and stop the topics whose suspicions have lasted and are confirmed.

        The leaders' `reports` must be older than `source_ends`.
        """
        now = self._now()
        reasons = await in_slices(_reasons, topics, cluster, reports, source_ends)
        self._renew_suspicions(reasons, now)
        due = [each for each in topics if self._has_lasted(each, now)]
        if not due:
            return
        # A topic that the user may no longer describe is missing too, until it is asked for by name.
        agreed = await self._remote.agreed_metadata([each.name for each in due])
        agreed_ends = await self._progress.read_source_ends(agreed, due)
        confirmed = await in_slices(_reasons, due, agreed, reports, agreed_ends)
        await self.stop([(each, confirmed[each.topic_id]) for each in due if each.topic_id in confirmed])

    def _renew_suspicions(self, reasons: Mapping[TopicId, str], now: float) -> None:
        renewed = {}
        for topic_id, reason in reasons.items():
            earlier = self.suspicions.get(topic_id)
            renewed[topic_id] = Suspicion(reason=reason, since=now if earlier is None else earlier.since)
        self.suspicions = renewed

    def _has_lasted(self, topic: Topic, now: float) -> bool:
        suspicion = self.suspicions.get(topic.topic_id)
        if suspicion is None:
            return False
        needed_s = ABSENCE_S if suspicion.reason == _DELETED else SUSPICION_S
        return now - suspicion.since >= needed_s

    async def stop_diverged(self, topics: Sequence[Topic], reports: Led) -> None:
        """Act on what the leaders have found: other records at the source, and gaps that may hide tombstones."""
        by_id = {each.topic_id: each for each in topics}
        diverged: dict[TopicId, tuple[Topic, str]] = {}
        for report in reports.values():
            if not report.divergence:
                continue
            topic = by_id[report.topic_id]
            # A report under an older mirror state may be from before the operator resumed the topic.
            if topic.mirror is not None and topic.mirror.epoch == report.mirror_epoch:
                diverged[topic.topic_id] = (topic, report.divergence)
        await self.stop(list(diverged.values()))

        doubted = {report.topic_id for report in reports.values() if report.misses_tombstones}
        if doubted:
            await self._context.commit(partial(self._flag_missed_tombstones, sorted(doubted)))

    def _flag_missed_tombstones(self, topic_ids: Sequence[TopicId], image: Image) -> Iterator[SetMirror]:
        for topic_id in sliced(topic_ids):
            topic = image.topics.get(topic_id)
            if topic is None or topic.mirror is None:
                continue
            if decide.is_copying(topic) and not topic.mirror.misses_tombstones:
                _log.warning("link %s: topic %s: %s", self._remote.link.name, topic.name, MISSES_TOMBSTONES)
                mirror = replace(topic.mirror, misses_tombstones=True, epoch=topic.mirror.epoch + 1)
                yield SetMirror(topic_id=topic_id, mirror=mirror)

    async def stop(self, reasons: Sequence[tuple[Topic, str]]) -> None:
        """Stop each of these topics, and store its reason."""
        if not reasons:
            return
        await self._context.commit(lambda _: [decide.moved(topic, MirrorState.STOPPED, why) for topic, why in reasons])
        for topic, why in reasons:
            self.suspicions.pop(topic.topic_id, None)
            _log.error("link %s: topic %s is stopped: %s", self._remote.link.name, topic.name, why)


def _reasons(
    topics: Sequence[Topic], cluster: SourceCluster, reports: Led, source_ends: Mapping[Key, int]
) -> dict[TopicId, str]:
    reasons = {}
    for topic in sliced(topics):
        reason = why_not_continued(topic, cluster, reports, source_ends)
        if reason:
            reasons[topic.topic_id] = reason
    return reasons


def why_not_continued(ours: Topic, cluster: SourceCluster, reports: Led, source_ends: Mapping[Key, int]) -> str | None:
    """Why the source's topic does not seem to be the one that `ours` is a copy of. None if nothing suggests that."""
    theirs = cluster.topics.get(ours.name)
    if theirs is None or theirs.error_code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        return _DELETED
    if theirs.error_code:
        return None
    if not decide.is_of(ours, theirs.topic_id) or len(theirs.leaders) < len(ours.partitions):
        return "the topic was deleted and created again at the source"
    for state in ours.partitions:
        key = (ours.topic_id, state.index)
        if key not in reports or key not in source_ends:
            continue
        our_end = reports[key].high_watermark
        if source_ends[key] < our_end:
            return (
                f"partition {state.index} ends at offset {source_ends[key]} at the source, and at {our_end} "
                "here: the source has truncated its log, or the topic was created again"
            )
    return None
