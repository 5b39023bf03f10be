"""Follows the offsets of a source's groups.

Layer 3. Invariant (L5): no offset is stored beyond what is committed here. A group that is ahead of the copy gets the
high watermark, and its own offset once the copy has passed it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.links.progress import Led, Progress
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.links.selection import Selection
from raftkafka.broker.links.site import Site
from raftkafka.broker.turns import in_slices
from raftkafka.group.partition_of import partition_of
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.mirrors import CopiedGroup, CopiedOffset, CopiedTopic, CopyOffsets, CopyOffsetsResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, NodeId, Offset, PartitionIndex
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.ports.source import GroupOffsets, SourceCluster, SourceGroup

PURPOSE: Final = "copied offsets"
COPY_TIMEOUT_S: Final = 10.0
ROWS_PER_REQUEST: Final = 1_000
"""Groups, topics and offsets together. A request is encoded in one turn of the loop."""
RESEND_S: Final = 30.0
"""Unchanged offsets are sent again after this time, in case their group was deleted here."""

_Read = dict[str, GroupOffsets | ApiError]


class Reading(NamedTuple):
    """The groups and offsets that were read from a source. `gaps` say why the list of groups may be incomplete."""

    groups: dict[str, SourceGroup]
    offsets: dict[str, GroupOffsets]
    refusals: dict[str, ApiError]
    gaps: list[ApiError]


class Groups:
    """`moved_at` has, by topic, the loop's time at which a change of its offsets was last seen."""

    def __init__(self, site: Site, remote: Remote, selection: Selection, progress: Progress) -> None:
        self.notes: list[str] = []
        self.moved_at: dict[str, float] = {}
        self._site = site
        self._remote = remote
        self._selection = selection
        self._progress = progress
        self._known: dict[str, SourceGroup] = {}
        self._offsets: dict[str, GroupOffsets] = {}
        self._sent: dict[str, tuple[CopiedGroup, float]] = {}
        self._now = asyncio.get_running_loop().time

    def __len__(self) -> int:
        """The groups that have offsets here through this link."""
        return len(self._sent)

    async def follow(self, topics: Sequence[Topic]) -> list[str]:
        """Copy the offsets in `topics`, and return the problems. Raises ApiError."""
        if not topics or not self._remote.link.settings.groups:
            return []
        reading = await self.read(await self._remote.metadata([]))
        outcomes = await self.copy(reading, topics, await self._progress.ask_leaders(topics)) if reading.offsets else {}
        problems = [str(each) for each in reading.refusals.values() if not each.code.retriable]
        refused = {name: code for name, code in outcomes.items() if code and not code.retriable}
        return problems + [
            why_not_stored(*each) for each in refused.items() if each[1] is not ErrorCode.NON_EMPTY_GROUP
        ]

    async def read(self, cluster: SourceCluster, *, stable_in: Collection[str] = ()) -> Reading:
        """The selected groups with their offsets."""
        source, groups = self._remote.source, dict[str, SourceGroup]()
        gaps: list[ApiError] = []
        doubtful: dict[str, SourceGroup] = {}

        def note(listed: Mapping[str, SourceGroup]) -> None:
            for name, group in sliced(listed.items()):
                if name in groups:
                    doubtful[name] = group
                elif name in self._known or self._selection.has_group(name):
                    groups[name] = group

        async def list_at(node_id: int) -> None:
            try:
                await in_slices(note, await source.groups(node_id))
            except ApiError as error:
                gaps.append(error)

        await asyncio.gather(*map(list_at, cluster.brokers))
        # While a group moves, two coordinators or none may list it.
        doubtful |= {name: each for name, each in self._known.items() if name not in groups and not gaps}
        for name, group in doubtful.items():
            try:
                groups[name] = group._replace(
                    coordinator=await source.coordinator(name), has_members=name in groups and group.has_members
                )
            except ApiError as error:
                groups.pop(name, None)
                if error.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
                    self._known.pop(name, None)
                gaps.append(error)
        found = await source.committed(groups, stable_in=stable_in)
        return await in_slices(self._note, groups, found, gaps)

    def _note(self, groups: dict[str, SourceGroup], found: _Read, gaps: list[ApiError]) -> Reading:
        reading, now = Reading(groups, {}, {}, gaps), self._now()
        for name, offsets in sliced(found.items()):
            if isinstance(offsets, ApiError) and offsets.code is not ErrorCode.GROUP_ID_NOT_FOUND:
                reading.refusals[name] = offsets
            elif isinstance(offsets, ApiError) or not offsets:
                for table in (self._known, self._offsets, self._sent):
                    table.pop(name, None)
            else:
                before = self._offsets.get(name, {})
                if offsets != before:
                    self.moved_at |= {place[0]: now for place, each in offsets.items() if before.get(place) != each}
                self._known[name], self._offsets[name] = groups[name], offsets
                reading.offsets[name] = offsets
        return reading

    async def copy(
        self, reading: Reading, topics: Sequence[Topic], led: Led, *, is_final: bool = False
    ) -> dict[str, ErrorCode]:
        """Store the offsets in `topics`. Return the outcome for each group that was sent; with `is_final`, all are.

        `led` must have been reported after `reading`.
        """
        due = await in_slices(list, self._due(reading, {each.name: each for each in topics}, led, is_final=is_final))
        if due and OFFSETS_TOPIC not in self._site.store.image.topic_ids:
            await self._site.create_offsets_topic()
        outcomes = {str(each.group_id): ErrorCode.COORDINATOR_NOT_AVAILABLE for each in due}

        async def send(node_id: NodeId, requests: list[list[CopiedGroup]]) -> None:
            for groups in requests:
                request = CopyOffsets(broker_id=self._site.live.file.node_id, groups=tuple(groups))
                try:
                    response = await self._site.peers.request(
                        node_id, request, timeout_s=COPY_TIMEOUT_S, purpose=PURPOSE
                    )
                except (PeerUnavailableError, ApiError):
                    return
                assert isinstance(response, CopyOffsetsResponse)
                for group, code in zip(groups, response.error_codes, strict=True):
                    outcomes[group.group_id] = code
                    if code is ErrorCode.NONE:
                        self._sent[group.group_id] = group, self._now()

        by_node = await in_slices(_by_coordinator, self._site.store.image, due)
        await asyncio.gather(*[send(*each) for each in by_node.items()])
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
        names = [name for name, each in self._known.items() if each.kind != "classic"]
        found = await (await self._remote.open()).configs(ResourceType.GROUP, names)
        problems = {name: str(each) for name, each in found.items() if isinstance(each, ApiError)}

        def plan(image: Image) -> Iterator[Command]:
            for name, configs in sliced(found.items()):
                if not isinstance(configs, ApiError):
                    own = {key: each.value for key, each in configs.items() if each.is_own}
                    refused = partial(problems.__setitem__, name)
                    yield from decide.configure_group(image, name, own, self._site.live.file.groups, refused)

        if await in_slices(list, plan(self._site.store.image)):
            await self._site.commit(plan)
        return [f"the configs of group {name!r} do not follow: {why}" for name, why in problems.items()]


def why_not_stored(group: str, code: ErrorCode) -> str:
    reasons = {
        ErrorCode.NON_EMPTY_GROUP: "it has members here, or has read further here",
        ErrorCode.GROUP_ID_NOT_FOUND: "a group of another kind has its name here",
    }
    return f"group {group!r} does not get all offsets of the source: {reasons.get(code, code.name)}"


def _copied(topic: Topic, partitions: list[CopiedOffset]) -> CopiedTopic:
    assert topic.mirror is not None
    return CopiedTopic(topic_id=topic.topic_id, mirror_epoch=topic.mirror.epoch, partitions=tuple(partitions))


def _by_coordinator(image: Image, groups: Sequence[CopiedGroup]) -> dict[NodeId, list[list[CopiedGroup]]]:
    topic = image.topic_by_name(OFFSETS_TOPIC)
    by_node: dict[NodeId, list[list[CopiedGroup]]] = {}
    counts: dict[NodeId, int] = {}
    for group in sliced(groups if topic is not None else ()):
        assert topic is not None
        leader = topic.partitions[partition_of(group.group_id, len(topic.partitions))].leader
        if leader not in image.brokers:
            continue
        if counts.get(leader, ROWS_PER_REQUEST) >= ROWS_PER_REQUEST:
            by_node.setdefault(leader, []).append([])
            counts[leader] = 0
        by_node[leader][-1].append(group)
        counts[leader] += 1 + sum([1 + len(each.partitions) for each in group.topics])
    return by_node
