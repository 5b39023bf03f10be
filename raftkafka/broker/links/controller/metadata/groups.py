"""Follows the offsets and configs of a source's groups.

Layer 3. Invariant (L5): no offset is stored beyond what is committed here. A group that is ahead of the copy gets the
high watermark, and its own offset once the copy has passed it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.links.controller.metadata import offset_sending
from raftkafka.broker.links.controller.metadata.group_failures import (
    FailureJudge,
    Verdict,
    may_be_lacking,
    offsets_stay,
    sentences,
)
from raftkafka.broker.links.controller.metadata.group_reading import GroupReader, Reading
from raftkafka.broker.links.controller.metadata.offset_sending import Outcomes
from raftkafka.broker.links.controller.selection import Selection
from raftkafka.broker.links.controller.status.progress import Led, Progress
from raftkafka.broker.links.controller.summaries import named
from raftkafka.broker.links.remote import Remote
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

__all__ = ["RESEND_S", "Groups", "Reading"]

RESEND_S: Final = 30.0
"""Unchanged offsets are sent again after this time, in case their group was deleted here."""

_Configs = Mapping[str, Mapping[str, SourceConfig] | ApiError]


class Groups:
    """`moved_at` has, by topic, the loop's time at which a change of its offsets was last seen. `of_configs` judges the
    last round of `follow_configs`.
    """

    def __init__(self, context: ControllerContext, remote: Remote, selection: Selection, progress: Progress) -> None:
        self.moved_at: dict[str, float] = {}
        self.of_configs = Verdict()
        self._context = context
        self._remote = remote
        self._progress = progress
        self._reader = GroupReader(remote, selection)
        self._storing = FailureJudge(offsets_stay, has_worked=True)
        self._configuring = FailureJudge(_configs_stay)
        self._notes: list[str] = []
        self._offsets: dict[str, GroupOffsets] = {}
        self._sent: dict[str, tuple[CopiedGroup, float]] = {}
        self._now = asyncio.get_running_loop().time

    def __len__(self) -> int:
        """The groups that have offsets here through this link."""
        return len(self._sent)

    @property
    def notes(self) -> list[str]:
        return [*self._notes, *self.of_configs.notes]

    @property
    def hidden_notes(self) -> tuple[str, ...]:
        cause = "the link's user may no longer describe it at the source"
        return sentences(offsets_stay, dict.fromkeys(self._reader.hidden, cause))

    def succeed(self, before: Groups) -> None:
        """Remember which requests the source has served under the link's earlier settings."""
        self._configuring.has_worked = before._configuring.has_worked
        for request, judges in self._reader.judges.items():
            judges.has_worked = before._reader.judges[request].has_worked

    async def follow(self, topics: Sequence[Topic], *, sees_offsets_topic: bool = False) -> list[str]:
        """Copy the offsets in `topics`, and return the problems. Raises ApiError."""
        if not topics or not self._remote.link.settings.groups:
            self._notes = []
            return []
        # Kafka before 2.8 creates this topic if it is asked for by name.
        reading = await self.read(await self._remote.metadata([OFFSETS_TOPIC] if sees_offsets_topic else []))
        began = self._now()
        outcomes = await self.copy(reading, topics, await self._progress.ask_leaders(topics)) if reading.offsets else {}

        def judge() -> list[str]:
            left = {
                name: e.message for name, e in sliced(outcomes.items()) if e and e.code is ErrorCode.NON_EMPTY_GROUP
            }
            failed = {name: each for name, each in sliced(outcomes.items()) if name not in left}
            stored = self._storing.judge(failed, began=began, now=self._now())
            self._notes = [*reading.verdict.notes, *self.hidden_notes, *sentences(_left_alone, left)]
            return [*reading.verdict.problems, *stored.problems, *stored.notes]

        return await in_slices(judge)

    async def read(self, cluster: SourceCluster, *, stable_in: Collection[str] = ()) -> Reading:
        """The selected groups with their offsets."""
        if not self._remote.link.settings.groups:
            return Reading({}, {}, {}, [])
        reading = await self._reader.read(cluster, stable_in)
        await in_slices(self._note, reading)
        return reading

    def _note(self, reading: Reading) -> None:
        now = self._now()
        for name, offsets in sliced(reading.offsets.items()):
            before = self._offsets.get(name, {})
            if offsets != before:
                self.moved_at |= {place[0]: now for place, each in offsets.items() if before.get(place) != each}
                self._offsets[name] = offsets
        for table in (self._offsets, self._sent):
            for name in table.keys() - self._reader.known.keys():
                del table[name]

    async def copy(self, reading: Reading, topics: Sequence[Topic], led: Led, *, is_final: bool = False) -> Outcomes:
        """Store the offsets in `topics`. Return the outcome for each group that was sent; with `is_final`, all are.

        `led` must have been reported after `reading`.
        """
        due = await in_slices(list, self._due(reading, {each.name: each for each in topics}, led, is_final=is_final))
        outcomes = await offset_sending.send(self._context, due)
        now = self._now()
        self._sent |= {each.group_id: (each, now) for each in due if outcomes[each.group_id] is None}
        return outcomes

    def _due(self, reading: Reading, topics: Mapping[str, Topic], led: Led, *, is_final: bool) -> Iterator[CopiedGroup]:
        for name, offsets in sliced(reading.offsets.items()):
            rows: dict[str, list[CopiedOffset]] = {}
            for (topic_name, index), (offset, metadata) in sliced(sorted(offsets.items())):
                topic = topics.get(topic_name)
                here = None if topic is None else led.get((topic.topic_id, index))
                if here is not None and (here.is_verified or is_final):
                    capped = Offset(min(offset, here.high_watermark))
                    row = CopiedOffset(partition=PartitionIndex(index), offset=capped, metadata=metadata)
                    rows.setdefault(topic_name, []).append(row)
            group = CopiedGroup(
                group_id=GroupId(name),
                topics=tuple([_copied(topics[each], partitions) for each, partitions in rows.items()]),
                is_share_group=reading.groups[name].kind == "share",
            )
            sent, sent_at = self._sent.get(name, (None, 0.0))
            if rows and (is_final or sent != group or self._now() - sent_at >= RESEND_S):
                if sent is not None:
                    self._sent[name] = sent, -RESEND_S  # until the new ones are confirmed
                yield group

    async def follow_configs(self) -> list[str]:
        """Set the configs that groups have at the source. Return why some cannot be set. Raises ApiError."""
        began, source = self._now(), await self._remote.open()
        kinds = {name: each.kind for name, each in self._reader.known.items() if each.kind != "classic"}
        found: _Configs
        try:
            found = await source.configs(ResourceType.GROUP, list(kinds))
        except ApiError as error:
            found = dict.fromkeys(kinds, error)
        refusals: dict[str, str] = {}
        of_streams: dict[str, str] = {}

        def plan(image: Image) -> Iterator[Command]:
            for name, configs in sliced(found.items()):
                if not isinstance(configs, ApiError):
                    own = {key: each.value for key, each in configs.items() if each.is_own}
                    refused = partial((of_streams if kinds[name] == "streams" else refusals).__setitem__, name)
                    yield from decide.configure_group(image, name, own, self._context.live.file.groups, refused)

        def judge() -> list[str]:
            # Waiting does not help with these, so they do not hold up a promotion.
            final = {
                name: f"the source answers {code.name}" for name, e in sliced(found.items()) if (code := _final(e))
            }
            others = {name: each for name, each in sliced(found.items()) if name not in final}
            verdict = self._configuring.judge(others, began=began, now=self._now())
            self.of_configs = verdict._replace(notes=verdict.notes + sentences(_configs_stay, of_streams))
            return [*verdict.problems, *sentences(_configs_stay, final | refusals)]

        if await in_slices(list, plan(self._context.store.image)):
            await self._context.commit(plan)
        return await in_slices(judge)


def _final(answer: object) -> ErrorCode | None:
    if not isinstance(answer, ApiError) or answer.code.retriable:
        return None
    is_denied = answer.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    return answer.code if is_denied or not may_be_lacking(answer) else None


def _configs_stay(groups: Collection[str]) -> str:
    return f"the configs of {named('group', groups)} do not follow"


def _left_alone(groups: Collection[str]) -> str:
    return f"not all offsets of the source are stored for {named('group', groups)}"


def _copied(topic: Topic, partitions: list[CopiedOffset]) -> CopiedTopic:
    assert topic.mirror is not None
    return CopiedTopic(topic_id=topic.topic_id, mirror_epoch=topic.mirror.epoch, partitions=tuple(partitions))
