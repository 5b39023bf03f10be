"""Follows the offsets and configs of a source's groups.

Invariant (L5): no offset is stored beyond what is committed here. A group that is ahead of the copy gets the
high watermark, and its own offset once the copy has passed it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from math import inf
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.mirrors import CopiedGroup, CopiedOffset, CopiedTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, Offset, PartitionIndex
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import GroupOffsets, SourceCluster, SourceConfig
from raftkafka.services.links.controller.metadata import offset_sending
from raftkafka.services.links.controller.metadata.group_failures import (
    FailureJudge,
    Verdict,
    offsets_stay,
    sentences,
)
from raftkafka.services.links.controller.metadata.group_reading import GroupReader, Reading
from raftkafka.services.links.controller.metadata.offset_sending import Outcomes
from raftkafka.services.links.controller.selection import Selection
from raftkafka.services.links.controller.status.lag import Led, Progress
from raftkafka.services.links.controller.summaries import named
from raftkafka.services.links.source_cluster import Remote

__all__ = ["RESEND_S", "Groups", "Reading"]

RESEND_S: Final = 30.0
"""Unchanged offsets are sent again after this time, in case their group was deleted here."""

_Configs = Mapping[str, Mapping[str, SourceConfig] | ApiError]


class _Stored(NamedTuple):
    """The offsets that a group's coordinator here has confirmed, and the loop's time of that."""

    group: CopiedGroup
    at: float


class Groups:
    """The selected groups of one link's source, and what this cluster has of them."""

    def __init__(self, context: ControllerContext, remote: Remote, selection: Selection, progress: Progress) -> None:
        self.moved_at: dict[str, float] = {}
        """By topic, the loop's time at which a change of its offsets was last seen."""
        self.of_configs = Verdict()
        """What a promotion needs to know about the last round of `follow_configs`."""
        self._context = context
        self._remote = remote
        self._progress = progress
        self._reader = GroupReader(remote, selection)
        self._storing = FailureJudge(offsets_stay, has_worked=True)
        self._configuring = FailureJudge(_configs_stay)
        self._notes: list[str] = []
        self._offsets: dict[str, GroupOffsets] = {}
        """As the source has last told them."""
        self._stored: dict[str, _Stored] = {}
        self._now = asyncio.get_running_loop().time

    def __len__(self) -> int:
        """The groups that have offsets here through this link."""
        return len(self._stored)

    @property
    def notes(self) -> list[str]:
        return [*self._notes, *self.of_configs.notes]

    def is_spared(self, gap: ApiError) -> bool:
        """As `GroupReader.is_spared`."""
        return self._reader.is_spared(gap)

    def succeed(self, before: Groups) -> None:
        """Remember which requests the source has served under the link's earlier settings, and what it hides."""
        self._reader.hidden = dict(before._reader.hidden)
        self._configuring.has_worked = before._configuring.has_worked
        for request, judge in self._reader.judges.items():
            judge.has_worked = before._reader.judges[request].has_worked

    # Offsets

    async def follow(self, topics: Sequence[Topic], *, sees_offsets_topic: bool = False) -> list[str]:
        """Copy the offsets in `topics`, and return the problems. Raises ApiError."""
        if not topics or not self._remote.link.settings.groups:
            self._notes = []
            return []
        # Kafka before 2.8 creates this topic if it is asked for by name.
        cluster = await self._remote.metadata([OFFSETS_TOPIC] if sees_offsets_topic else [])
        reading = await self.read(cluster)
        began = self._now()
        outcomes: Outcomes = {}
        if reading.offsets:
            outcomes = await self.copy(reading, topics, await self._progress.ask_leaders(topics))
        return await in_slices(self._judge_round, reading, outcomes, began)

    def _judge_round(self, reading: Reading, outcomes: Outcomes, began: float) -> list[str]:
        """Renew the notes, and return the problems. A group that is in use here is left alone, which is no failure."""
        in_use = {}
        others = {}
        for name, error in sliced(outcomes.items()):
            if error is not None and error.code is ErrorCode.NON_EMPTY_GROUP:
                in_use[name] = error.message
            else:
                others[name] = error
        of_storing = self._storing.judge(others, began=began, now=self._now())
        self._notes = [*reading.verdict.notes, *self._reader.hidden_notes, *sentences(_left_alone, in_use)]
        return [*reading.verdict.problems, *of_storing.problems]

    async def read(self, cluster: SourceCluster, *, stable_in: Collection[str] = ()) -> Reading:
        """The selected groups with their offsets. Those in the topics of `stable_in` must not await a transaction."""
        if not self._remote.link.settings.groups:
            return Reading(groups={}, offsets={}, refusals={}, gaps=[])
        reading = await self._reader.read(cluster, stable_in)
        await in_slices(self._note_offsets, reading)
        return reading

    def _note_offsets(self, reading: Reading) -> None:
        now = self._now()
        for name, offsets in sliced(reading.offsets.items()):
            before = self._offsets.get(name, {})
            if offsets == before:
                continue
            for (topic, index), offset in offsets.items():
                if before.get((topic, index)) != offset:
                    self.moved_at[topic] = now
            self._offsets[name] = offsets
        for table in (self._offsets, self._stored):
            for name in table.keys() - self._reader.known.keys():
                del table[name]

    async def copy(self, reading: Reading, topics: Sequence[Topic], led: Led, *, is_final: bool = False) -> Outcomes:
        """Store the offsets in `topics`. Return the outcome for each group that was sent; with `is_final`, all are.

        The leaders' reports `led` must be newer than `reading`.
        """
        by_name = {each.name: each for each in topics}
        due = await in_slices(list, self._due(reading, by_name, led, is_final=is_final))
        outcomes = await offset_sending.send(self._context, due)
        await in_slices(self._note_stored, due, outcomes)
        return outcomes

    def _note_stored(self, sent: Sequence[CopiedGroup], outcomes: Outcomes) -> None:
        """May pause, because each group frees its earlier offsets."""
        now = self._now()
        for group in sliced(sent):
            if outcomes[group.group_id] is None:
                self._stored[group.group_id] = _Stored(group=group, at=now)

    def _due(self, reading: Reading, topics: Mapping[str, Topic], led: Led, *, is_final: bool) -> Iterator[CopiedGroup]:
        """The groups whose offsets have changed, or were stored long ago."""
        for name, offsets in sliced(reading.offsets.items()):
            group = CopiedGroup(
                group_id=GroupId(name),
                topics=_storable(offsets, topics, led, is_final=is_final),
                is_share_group=reading.groups[name].kind == "share",
            )
            if not group.topics:
                continue
            stored = self._stored.get(name)
            if stored is not None:
                if not is_final and stored.group == group and self._now() - stored.at < RESEND_S:
                    continue
                # Until the new offsets are confirmed, the coordinator may have either.
                self._stored[name] = stored._replace(at=-inf)
            yield group

    # Configs

    async def follow_configs(self) -> list[str]:
        """Set the configs that groups have at the source. Return why some cannot be set. Raises ApiError."""
        began = self._now()
        source = await self._remote.open()
        kinds = {name: each.kind for name, each in self._reader.known.items() if each.kind != "classic"}
        found: _Configs
        try:
            found = await source.configs(ResourceType.GROUP, list(kinds))
        except ApiError as error:
            found = dict.fromkeys(kinds, error)
        refusals: dict[str, str] = {}
        # A config of a streams group that cannot be set here is only a note.
        refusals_of_streams: dict[str, str] = {}

        def note_refusal(name: str, why: str) -> None:
            if kinds[name] == "streams":
                refusals_of_streams[name] = why
            else:
                refusals[name] = why

        def plan(image: Image) -> Iterator[Command]:
            settings = self._context.live.file.groups
            for name, configs in sliced(found.items()):
                if not isinstance(configs, ApiError):
                    own = {key: each.value for key, each in configs.items() if each.is_own}
                    yield from decide.configure_group(image, name, own, settings, partial(note_refusal, name))

        def judge() -> list[str]:
            verdict = self._configuring.judge(found, began=began, now=self._now())
            notes = verdict.notes + sentences(_configs_stay, refusals_of_streams)
            self.of_configs = Verdict(notes=notes, waits=verdict.waits)
            return [*verdict.problems, *sentences(_configs_stay, refusals)]

        if await in_slices(list, plan(self._context.store.image)):
            await self._context.commit(plan)
        return await in_slices(judge)


def _storable(
    offsets: GroupOffsets, topics: Mapping[str, Topic], led: Led, *, is_final: bool
) -> tuple[CopiedTopic, ...]:
    """A group's offsets in the verified copies of `topics`, each at most the high watermark here (L5). May pause."""
    rows_by_topic: dict[str, list[CopiedOffset]] = {}
    for (topic_name, index), (offset, metadata) in sliced(sorted(offsets.items())):
        topic = topics.get(topic_name)
        if topic is None:
            continue
        report = led.get((topic.topic_id, index))
        if report is not None and (report.is_verified or is_final):
            capped = Offset(min(offset, report.high_watermark))
            row = CopiedOffset(partition=PartitionIndex(index), offset=capped, metadata=metadata)
            rows_by_topic.setdefault(topic_name, []).append(row)
    return tuple([_copied(topics[name], rows) for name, rows in rows_by_topic.items()])


def _copied(topic: Topic, partitions: list[CopiedOffset]) -> CopiedTopic:
    assert topic.mirror is not None
    return CopiedTopic(topic_id=topic.topic_id, mirror_epoch=topic.mirror.epoch, partitions=tuple(partitions))


def _configs_stay(groups: Collection[str]) -> str:
    return f"the configs of {named('group', groups)} do not follow"


def _left_alone(groups: Collection[str]) -> str:
    return f"not all offsets of the source are stored for {named('group', groups)}"
