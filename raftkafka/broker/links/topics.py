"""Follows the topics of a source: creates and grows their mirrors, and keeps their configs. Layer 3."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from raftkafka.broker.links.configs import mirrored_configs
from raftkafka.broker.links.progress import Key, Progress, places_of
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.links.selection import Selection
from raftkafka.broker.links.site import Site
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import AlterTopicConfigs, Command
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import NOTHING_COPIED
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID, TopicId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import Place, SourceCluster, SourceConfig, SourceTopic
from raftkafka.record.copying import is_same_batch
from raftkafka.record.header import BatchHeader, read_header

_log = logging.getLogger("raftkafka.links")

TOPICS_PER_DECISION: Final = 100

_Configs = Mapping[str, Mapping[str, SourceConfig] | ApiError]


class Topics:
    """`refusals` say why selected topics have no mirror or lack partitions, and `config_problems` why configs differ."""

    def __init__(self, site: Site, remote: Remote, selection: Selection, progress: Progress) -> None:
        self.refusals: dict[str, ApiError] = {}
        self.config_problems: dict[str, str] = {}
        self.notes: list[str] = []
        self.sees_offsets_topic = False
        self._site = site
        self._remote = remote
        self._selection = selection
        self._progress = progress
        self._name = remote.link.name
        self._checked: dict[str, TopicId] = {}
        """The topics here that `conflicts` has examined last."""

    def selected(self, cluster: SourceCluster) -> list[SourceTopic]:
        """May pause."""
        handed_over = self._site.store.image.copied_rights.get(self._name, NOTHING_COPIED).topics
        found = [each for each in sliced(cluster.topics.values()) if each.name not in handed_over]
        return [
            each for each in sliced(found) if each.leaders and not each.error_code and self._selection.has_topic(each)
        ]

    async def follow(self, cluster: SourceCluster, *, continues_logs: bool = False) -> None:
        """Give each selected topic a mirror with all its partitions. An empty topic here becomes that mirror. With
        `continues_logs`, so does one whose records the source has too.

        Raises:
            ApiError: the source or the controller has failed.
        """
        self.sees_offsets_topic = OFFSETS_TOPIC in cluster.topics
        new, grown = await in_slices(self._changes, cluster)
        refusals = await self.conflicts(cluster, new, continues_logs=continues_logs)
        new = [each for each in new if each.name not in refusals]
        for at in range(0, len(new), TOPICS_PER_DECISION):
            some = new[at : at + TOPICS_PER_DECISION]
            configs = await self._remote.source.configs(ResourceType.TOPIC, [each.name for each in some])
            await self._site.disks.glance()
            await self._site.commit(partial(self._created, some, configs, refusals))
        image = self._site.store.image
        doubted = await self._doubted([ours for each in grown if (ours := image.topic_by_name(each.name))])
        if grown := [each for each in grown if each.name not in doubted]:
            await self._site.disks.glance()
            await self._site.commit(partial(self._grown, grown, refusals))
        for name in refusals.keys() - self.refusals.keys():
            _log.warning("link %s: topic %s cannot follow: %s", self._name, name, refusals[name].message)
        self.refusals = refusals

    async def _doubted(self, topics: Sequence[Topic]) -> set[str]:
        """The topics that the source may have created again. Without an id, only their leaders here can tell."""
        without_id = [each for each in topics if each.mirror and each.mirror.source_topic_id == NO_TOPIC_ID]
        led = await self._progress.ask_leaders(without_id) if without_id else {}
        places = await in_slices(places_of, without_id)
        return {place[0] for place, key in places.items() if key not in led or not led[key].is_verified}

    def _changes(self, cluster: SourceCluster) -> tuple[list[SourceTopic], list[SourceTopic]]:
        new, grown, image = [], [], self._site.store.image
        for theirs in sliced(self.selected(cluster)):
            ours = image.topic_by_name(theirs.name)
            if ours is None or ours.mirror is None or ours.mirror.link != self._name:
                new.append(theirs)
            elif decide.is_copying(ours) and decide.is_of(ours, theirs.topic_id):
                gains_id = ours.mirror.source_topic_id == NO_TOPIC_ID != theirs.topic_id
                if gains_id or len(ours.partitions) < len(theirs.leaders):
                    grown.append(theirs)
        return new, grown

    async def conflicts(
        self, cluster: SourceCluster, new: Sequence[SourceTopic], *, continues_logs: bool
    ) -> dict[str, ApiError]:
        """Why topics that exist here cannot become the mirrors of `new`."""
        image = self._site.store.image
        refusals: dict[str, ApiError] = {}
        existing = []
        for theirs in new:
            if (ours := image.topic_by_name(theirs.name)) is None:
                continue
            if ours.mirror is not None and ours.is_mirrored:
                refusals[ours.name] = _exists(ours, f"and link {ours.mirror.link!r} mirrors it")
            elif len(ours.partitions) > len(theirs.leaders):
                refusals[ours.name] = _exists(ours, "with more partitions")
            else:
                existing.append(ours)
        led = await self._progress.ask_leaders(existing, is_final=continues_logs) if existing else {}
        by_name = {each.name: each for each in existing}
        lasts: dict[Place, BatchHeader] = {}
        emptied: dict[Place, int] = {}
        for ours in existing:
            for state in ours.partitions:
                key: Key = ours.topic_id, state.index
                if (row := led.get(key)) is None:
                    text = f"topic {ours.name!r} exists here, and its partition {state.index} has no leader"
                    refusals.setdefault(ours.name, ApiError(ErrorCode.LEADER_NOT_AVAILABLE, text))
                elif row.final is not None and row.final.last_batch:
                    lasts[ours.name, state.index] = read_header(row.final.last_batch)
                elif continues_logs and 0 < row.log_start_offset == row.high_watermark:
                    emptied[ours.name, state.index] = row.high_watermark
                elif row.high_watermark > 0:
                    refusals[ours.name] = _exists(ours, "with other data")
        for place, start in (await self._remote.source.offsets(cluster, emptied, EARLIEST)).items():
            if isinstance(start, ApiError):
                refusals.setdefault(place[0], start)
            elif start < emptied[place]:
                refusals[place[0]] = _exists(by_name[place[0]], "and starts above the source's first record")
        wanted = {place: (each.last_offset, each.batch_size) for place, each in lasts.items()}
        for place, first in (await self._remote.source.first_batches(cluster, wanted)).items():
            if isinstance(first, ApiError) and first.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
                refusals.setdefault(place[0], first)
            elif not isinstance(first, tuple) or not is_same_batch(
                lasts[place], read_header(first.header), compacts=False
            ):
                refusals[place[0]] = _exists(by_name[place[0]], "with other data")
        self._checked = {each.name: each.topic_id for each in existing}
        return refusals

    def _created(
        self, new: Sequence[SourceTopic], configs: _Configs, refusals: dict[str, ApiError], image: Image
    ) -> Iterator[Command]:
        site, shares = self._site, self._site.disks.shares()
        for theirs in sliced(new):
            try:
                if isinstance(found := configs[theirs.name], ApiError):
                    raise found
                own = mirrored_configs(found, site.live.log)[0]
                if (ours := image.topic_by_name(theirs.name)) is None:
                    yield decide.create_mirror(
                        image,
                        self._name,
                        theirs.name,
                        source_topic_id=theirs.topic_id,
                        partitions=len(theirs.leaders),
                        replication_factors=(theirs.replication_factor, site.live.file.default_replication_factor),
                        configs=own,
                        new_topic_id=site.new_topic_id,
                        random=site.random,
                        shares=shares,
                    )
                elif self._checked.get(ours.name) == ours.topic_id and not ours.is_mirrored:
                    yield from decide.take_over(ours, self._name, theirs.topic_id, own)
            except ApiError as error:
                refusals[theirs.name] = error

    def _grown(self, grown: Sequence[SourceTopic], refusals: dict[str, ApiError], image: Image) -> Iterator[Command]:
        for theirs in sliced(grown):
            try:
                if (ours := image.topic_by_name(theirs.name)) is not None:
                    yield from decide.grow(
                        image,
                        ours,
                        theirs.topic_id,
                        len(theirs.leaders),
                        random=self._site.random,
                        shares=self._site.disks.shares(),
                    )
            except ApiError as error:
                refusals[theirs.name] = error

    async def follow_configs(self, topics: Sequence[Topic]) -> dict[str, ApiError]:
        """Return why the configs of some topics could not be read. Raises ApiError."""
        unread: dict[str, ApiError] = {}
        for at in range(0, len(topics), TOPICS_PER_DECISION):
            some = topics[at : at + TOPICS_PER_DECISION]
            names = [each.name for each in some]
            configs = await (await self._remote.open()).configs(ResourceType.TOPIC, names)
            # Afterwards, so that the configs of a topic that was created again do not pass for those of the old one.
            cluster = await self._remote.metadata(names)
            unread |= {name: each for name, each in configs.items() if isinstance(each, ApiError)}
            commands = await in_slices(list, self._reconfigured(some, cluster, configs, self._site.store.image))
            ids = {each.topic_id for each in commands}
            changed = [each for each in some if each.topic_id in ids]
            doubted = await self._doubted(changed)
            unread |= {
                each: ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"topic {each!r} is being verified") for each in doubted
            }
            if changed := [each for each in changed if each.name not in doubted]:
                await self._site.commit(partial(self._reconfigured, changed, cluster, configs))
        return unread

    def _reconfigured(
        self, topics: Sequence[Topic], cluster: SourceCluster, configs: _Configs, image: Image
    ) -> Iterator[AlterTopicConfigs]:
        for topic in sliced(topics):
            ours, theirs, found = image.topics.get(topic.topic_id), cluster.topics.get(topic.name), configs[topic.name]
            self.config_problems.pop(topic.name, None)
            if isinstance(found, ApiError):
                self.config_problems[topic.name] = str(found)
            elif (
                ours is not None
                and theirs is not None
                and ours.mirror == topic.mirror
                and decide.is_of(ours, theirs.topic_id)
            ):
                yield from decide.reconfigure(ours, mirrored_configs(found, self._site.live.log)[0])


def _exists(topic: Topic, how: str) -> ApiError:
    text = f"topic {topic.name!r} exists here {how}; delete it here, or exclude it from the link"
    return ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
