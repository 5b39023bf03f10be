"""A promotion by force, which needs neither the source nor all nodes here.

Invariants: each log is a prefix of the source's, and a topic opens only if every replica that could be elected
has exactly that prefix and its abort markers (L2, L6). The other topics stay sealed until the request is repeated.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import promotions
from raftkafka.metadata.decide.link_rights import count_as_copies
from raftkafka.metadata.decide.links import is_copying
from raftkafka.metadata.image import Topic
from raftkafka.model.api.links import LinkState, MirrorState, PromoteLinkResponse
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_NODE, TopicId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.services.links.controller.promotion.obstacles import Obstacle, explained, obstacles_of
from raftkafka.services.links.controller.promotion.preconditions import not_yet
from raftkafka.services.links.controller.promotion.promotion import Promotion
from raftkafka.services.links.controller.status.lag import Led

LAST_OFFSETS_S: Final = 2.0
"""How long a promotion by force tries to get offsets from a source that has answered lately."""


class ForcedPromotion(Promotion):
    """A promotion that takes what has arrived. It opens each topic as soon as that is safe, and reports what may be lost."""

    _obstacles: Sequence[Obstacle] = ()
    """Why the last attempt has left topics sealed."""
    _has_begun = False
    _silent_s = 0.0
    """How long the source had been silent when this request sealed topics."""

    async def _attempt(self) -> None:
        self._obstacles = ()
        topics = await self._left()
        if topics is None:
            return
        is_new = any(each.mirror and each.mirror.state is not MirrorState.FORCING for each in topics)
        if not self._has_begun:
            self._has_begun = True
            self._is_continued = not is_new
        if any(map(is_copying, topics)):
            await self._copy_last_offsets()
        answered = await self._controller.progress.ask_leaders(topics)
        await in_slices(self._note_source_ends, topics)
        if is_new:
            self._silent_s = self._controller.remote.silent_s
        if is_new and not self._request.topics:
            await self._commit(partial(count_as_copies, link=self._request.name))

        sealed = await self._seal(topics, MirrorState.FORCING)
        led, obstacles = await self._final_reports(sealed, answered)
        ready = [each for each in sealed if each.topic_id not in obstacles]
        await self._open_some(ready, led, are_all=not obstacles)
        self._obstacles = list(obstacles.values())
        if await self._left() is not None:
            raise not_yet("a leader or a topic has changed meanwhile")

    async def _copy_last_offsets(self) -> None:
        """Take the latest offsets of the groups if the source still answers."""
        controller = self._controller
        if controller.link.state is LinkState.ACTIVE and controller.remote.silent_s < LAST_OFFSETS_S:
            with suppress(ApiError, TimeoutError):
                async with asyncio.timeout(LAST_OFFSETS_S):
                    await controller.measure()
                    await controller.follow_groups()

    def _note_source_ends(self, topics: Sequence[Topic]) -> None:
        for topic in sliced(topics):
            for state in topic.partitions:
                key = topic.topic_id, state.index
                self._ends_before[key] = max(self._ends_before.get(key, -1), self._controller.progress.source_end(key))

    async def _final_reports(self, sealed: Sequence[Topic], answered: Led) -> tuple[Led, dict[TopicId, Obstacle]]:
        """A leader that has just been silent is not asked again, because the other topics would wait for it."""
        context = self._controller.context

        def has_answered(topic: Topic) -> bool:
            return all((topic.topic_id, state.index) in answered for state in topic.partitions)

        asked = await in_slices(lambda: [each for each in sliced(sealed) if has_answered(each)])
        led, _ = await self._controller.progress.ask_replicas(asked)
        return led, await in_slices(obstacles_of, sealed, answered | led, context.live.log)

    async def _open_some(self, ready: Sequence[Topic], led: Led, *, are_all: bool) -> None:
        """Unless the whole link ends, it is paused: a source that returns must change nothing here."""
        name = self._request.name
        is_whole = not self._request.topics
        if is_whole and not are_all:
            await self._commit(partial(promotions.promote_and_pause, name=name, sealed=ready, led=led))
        elif ready or is_whole:
            await self._commit(partial(promotions.promote, name=name, sealed=ready, led=led, ends_link=is_whole))
        current = self._controller.context.store.image.topics
        opened = {each.topic_id for each in ready if not current.get(each.topic_id, each).is_mirrored}
        self._led |= {key: report for key, report in led.items() if report.topic_id in opened}
        if opened:
            self._log_opened(len(opened))
        if len(opened) < len(ready):
            raise not_yet("a leader or a topic has changed meanwhile")

    def _is_outdated(self) -> bool:
        """The controller of a link that this request has paused can still ask the nodes here."""
        return not self._obstacles and super()._is_outdated()

    async def _unfinished(self, reason: str) -> PromoteLinkResponse:
        response = await in_slices(self._report, await self._chosen())
        if not self._obstacles:
            return replace(response, waiting_for=reason)
        text = explained(self._obstacles)
        if not all(each.lasts for each in self._obstacles):
            return replace(response, waiting_for=text)
        # Waiting does not help, so the client should give up.
        return replace(response, waiting_for=text, error_message=text)

    def _report(self, topics: Sequence[Topic]) -> PromoteLinkResponse:
        if self._has_begun:
            self._group_count = len(self._controller.groups)
            self._notes = list(self._losses(topics))
        return super()._report(topics)

    def _losses(self, topics: Sequence[Topic]) -> Iterator[str]:
        """The notes of the report: everything that this cluster may lack."""
        yield "records that the source takes or took after its last answer are missing here"
        if self._controller.link.settings.copies_acls:
            yield "an ACL that the source has revoked in its last seconds may still be in force here"
        if self._silent_s >= LAST_OFFSETS_S:
            yield f"the source had not answered for {self._silent_s:.0f} s or more"
        yield "groups may read some records again, or may have read records whose results are missing here"
        if any(row.final and row.final.aborted_transactions for row in sliced(self._led.values())):
            yield "an aborted transaction may have been committed at the source, and in other partitions here"
        offsets = self._controller.context.store.image.topic_by_name(OFFSETS_TOPIC)
        if offsets is not None and any(each.leader == NO_NODE for each in offsets.partitions):
            yield f"a partition of {OFFSETS_TOPIC} has no leader here, so its groups wait until it has one"
        if not self._request.topics:
            for name, refusal in sliced(sorted(self._controller.topics.refusals.items())):
                yield f"topic {name!r} of the source was not copied, or lacks partitions: {refusal.message}"
        yield from self._controller.topics.final_notes({each.name for each in sliced(topics)})
        for topic in sliced(topics):
            if topic.mirror and topic.mirror.reason:
                yield f"topic {topic.name!r} was stopped: {topic.mirror.reason}"
