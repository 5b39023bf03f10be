"""A promotion whose source answers.

Invariants (L3, L4): each log then has all records of the source, and each group the source's last offsets.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from raftkafka.metadata.decide import promotions
from raftkafka.metadata.image import Topic
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError
from raftkafka.ports.source import AT_THE_END, GroupOffsets, SourceCluster
from raftkafka.services.links.controller.metadata.group_failures import offsets_stay
from raftkafka.services.links.controller.metadata.group_reading import Reading
from raftkafka.services.links.controller.metadata.offset_sending import Outcomes, may_pass
from raftkafka.services.links.controller.promotion import preconditions
from raftkafka.services.links.controller.promotion.preconditions import not_yet, together
from raftkafka.services.links.controller.promotion.promotion import Promotion, until
from raftkafka.services.links.controller.status.lag import Led
from raftkafka.services.links.controller.summaries import NAME_CHARS

SOURCE_S: Final = 6.0
"""The first answer of the source. A silent one must not keep a promotion by force waiting."""


class PlannedPromotion(Promotion):
    """A promotion that loses nothing. It waits until the source rests and the copies have caught up."""

    async def _attempt(self) -> None:
        controller = self._controller
        self._notes = []
        topics = await self._left()
        if topics is None:
            return
        preconditions.check_promotable(controller.link, topics)
        try:
            async with until(self._now() + SOURCE_S, "the source does not answer"):
                cluster = await controller.remote.metadata([each.name for each in topics])
        except ApiError as error:
            raise not_yet(f"{error.message}; if the source is lost, promote by force") from error
        copying = await preconditions.check_quiet(controller, cluster, topics, self._request.quiet_ms)
        with controller.resting():
            await self._switch(topics, copying)

    async def _switch(self, topics: Sequence[Topic], copying: Led) -> None:
        """Follow the metadata once more, then seal, verify and open the topics. `copying` are the leaders' reports."""
        controller = self._controller
        names = [each.name for each in topics]
        self._notes += await controller.finish(topics, only=self._request.topics)
        if controller.groups.of_configs.waits:
            raise not_yet(controller.groups.of_configs.waits[0])
        self._notes += controller.groups.of_configs.notes
        left = await self._left() or []
        if {each.topic_id for each in left} != {each.topic_id for each in topics}:
            raise not_yet("new topics of the source are being copied")

        sealed = await self._seal(topics, MirrorState.PROMOTING)
        try:
            _, cluster = await together(
                self._retried(partial(self._settle, sealed)), controller.remote.agreed_metadata(names)
            )
            await together(
                preconditions.check_checksums(controller, cluster, sealed, self._led, copying=copying),
                self._retried(partial(self._copy_last_offsets, cluster, sealed)),
            )
            # The source must not have moved during those steps.
            cluster = await controller.remote.agreed_metadata(names)
            await preconditions.check_same_ends(controller, cluster, sealed, self._led)
            await self._open(sealed)
        except ApiError:
            with suppress(ApiError):  # Otherwise the link's duty does it.
                await controller.context.commit(partial(promotions.unseal, sealed))
            raise

    async def _copy_last_offsets(self, cluster: SourceCluster, sealed: Sequence[Topic]) -> None:
        groups = self._controller.groups
        reading = await preconditions.read_groups(self._controller, cluster)
        outcomes = await groups.copy(reading, sealed, self._led, is_final=True)
        for name, error in outcomes.items():
            if error is not None and may_pass(error):
                raise not_yet(f"{offsets_stay([name])}: {error.message}")
        self._group_count = sum(each is None for each in outcomes.values())
        # These come first, because a report cuts off a long list of notes.
        self._notes[:0] = reading.verdict.notes
        self._notes += _notes_on_groups(reading, outcomes, {each.name for each in sealed})


def _notes_on_groups(reading: Reading, outcomes: Outcomes, topics: set[str]) -> list[str]:
    """How single groups may go on differently here than they would have at the source."""
    incomplete = []
    with_members = []
    with_lag = []
    for name, error in outcomes.items():
        group = reading.groups[name]
        subject = f"group {name[:NAME_CHARS]!r}"
        if error is not None:
            incomplete.append(f"{subject} does not get all offsets of the source: {error.message}")
        if group.has_members:
            with_members.append(
                f"{subject} still has members at the source; what they commit from now on is not copied"
            )
        if group.kind == "share" and _has_lag(reading.offsets[name], topics):
            with_lag.append(f"share {subject} had a lag, so it may get finished records again")
    return [*incomplete, *with_members, *with_lag]


def _has_lag(offsets: GroupOffsets, topics: set[str]) -> bool:
    return any(topic in topics and offset != AT_THE_END for (topic, _), (offset, _) in offsets.items())
