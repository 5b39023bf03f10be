"""Follows the topics of a source: creates and grows their mirrors.

Invariant: a selected topic that lacks a mirror or partitions is in `incomplete`, and after `follow` has a refusal.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.decide.sized_defaults import default_factor
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import NOTHING_COPIED
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import SourceCluster, SourceTopic
from raftkafka.services.links.controller.metadata.existing_topics import Conflicts
from raftkafka.services.links.controller.metadata.replica_shortfall import shortages
from raftkafka.services.links.controller.metadata.topic_configs import TOPICS_PER_DECISION, Told, TopicConfigs, doubted
from raftkafka.services.links.controller.selection import Selection
from raftkafka.services.links.controller.status.lag import Progress
from raftkafka.services.links.controller.summaries import by_sentence
from raftkafka.services.links.source_cluster import Remote

_Refusals = dict[str, ApiError]


class Topics:
    """The selected topics of one link's source, and their mirrors here. "Theirs" is a topic there, and "ours" one here."""

    def __init__(self, context: ControllerContext, remote: Remote, selection: Selection, progress: Progress) -> None:
        self.incomplete: set[str] = set()
        """The topics of which the source has partitions without a copy here."""
        self.unlisted: set[str] = set()
        """The mirrors that the source's metadata lacks."""
        self.refusals: _Refusals = {}
        """Why the last `follow` has left topics incomplete."""
        self.sees_offsets_topic = False
        self.configs = TopicConfigs(context, remote, progress)
        self._shortages: dict[str, list[str]] = {}
        """The notes on mirrors that have fewer replicas than at the source."""
        self._context = context
        self._selection = selection
        self._progress = progress
        self._name = remote.link.name
        self._conflicts = Conflicts(context, remote, progress)
        self._refused_before: Collection[str] = ()

    @property
    def config_problems(self) -> Mapping[str, str]:
        return self.configs.problems

    @property
    def problems(self) -> list[str]:
        """A refusal that may pass counts from its second round on, because topics are often met while they change."""
        return [
            f"topic {name!r} cannot follow: {each}"
            for name, each in self.refusals.items()
            if name in self._refused_before or not each.code.retriable
        ]

    @property
    def notes(self) -> list[str]:
        """May pause."""
        return by_sentence(self.configs.notes) + by_sentence(self._shortages)

    def final_notes(self, names: Collection[str]) -> list[str]:
        """For a promotion: how the configs and replicas of these topics differ from the source's. May pause."""
        problems = {name: [each] for name, each in self.configs.problems.items()}
        return [
            *by_sentence(problems, names),
            *by_sentence(self.configs.notes, names),
            *by_sentence(self._shortages, names),
        ]

    def succeed(self, before: Topics) -> None:
        """A paused link reads no configs, so it goes on saying what was found last."""
        self.configs.problems = dict(before.configs.problems)
        self.configs.notes = dict(before.configs.notes)
        self._shortages = before._shortages
        self.refusals = before.refusals

    def selected(self, cluster: SourceCluster) -> list[SourceTopic]:
        """The topics that the link copies or can copy. May pause."""
        return [each for each in sliced(self._wanted(cluster)) if _is_described(each)]

    def _wanted(self, cluster: SourceCluster) -> list[SourceTopic]:
        """A topic stays mirrored when the patterns change."""
        image = self._context.store.image
        handed_over = image.copied_rights.get(self._name, NOTHING_COPIED).topics

        def is_wanted(theirs: SourceTopic) -> bool:
            if theirs.error_code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                return False
            if self._is_mirrored(theirs.name):
                return True
            # A topic that was promoted and then deleted here is not copied again.
            return theirs.name not in handed_over and self._selection.has_topic(theirs)

        return [each for each in sliced(cluster.topics.values()) if is_wanted(each)]

    def _mirror_of(self, name: str) -> Topic | None:
        """The topic here if it belongs to this link, even if it is promoted."""
        topic = self._context.store.image.topic_by_name(name)
        if topic is None or topic.mirror is None or topic.mirror.link != self._name:
            return None
        return topic

    def _is_mirrored(self, name: str) -> bool:
        ours = self._mirror_of(name)
        return ours is not None and ours.is_mirrored

    def compare(self, cluster: SourceCluster) -> tuple[list[SourceTopic], list[SourceTopic]]:
        """Renew `incomplete`. Return the topics without a mirror, and those whose mirror lacks partitions or the id.

        `cluster` must have all topics. May pause.
        """
        new = []
        grown = []
        incomplete = set()
        for theirs in sliced(self._wanted(cluster)):
            ours = self._mirror_of(theirs.name)
            if ours is None:
                new.append(theirs)
                incomplete.add(theirs.name)
            elif ours.mirror is not None and decide.is_copying(ours) and decide.is_of(ours, theirs.topic_id):
                is_short = len(ours.partitions) < len(theirs.leaders)
                # A source that is upgraded to Kafka 2.8 gives its topics ids.
                has_new_id = ours.mirror.source_topic_id == NO_TOPIC_ID and theirs.topic_id != NO_TOPIC_ID
                if is_short:
                    incomplete.add(theirs.name)
                if is_short or has_new_id:
                    grown.append(theirs)
        self.incomplete = incomplete
        return new, grown

    def review(self, cluster: SourceCluster) -> None:
        """Renew `unlisted` and the notes on replicas. Drop what was said of topics that are not mirrored. May pause."""
        mirrors = [each for each in sliced(decide.topics_of(self._context.store.image, self._name)) if each.is_mirrored]
        mentioned = self.configs.notes.keys() | self.configs.problems.keys()
        self.configs.forget([name for name in sliced(mentioned) if not self._is_mirrored(name)])
        self.unlisted = {each.name for each in sliced(mirrors) if each.name not in cluster.topics}
        self._shortages = shortages(self._context, cluster, mirrors)

    async def follow(self, cluster: SourceCluster, *, continues_logs: bool = False) -> None:
        """Give each selected topic a mirror with all its partitions. An empty topic here becomes that mirror. With
        `continues_logs`, so does one whose records the source has too.

        Raises:
            ApiError: the source or the controller has failed.
        """
        self.sees_offsets_topic = OFFSETS_TOPIC in cluster.topics
        new, grown = await in_slices(self.compare, cluster)
        refusals = {each.name: _undescribed(each) for each in new + grown if not _is_described(each)}
        described = [each for each in new if each.name not in refusals]
        refusals |= await self.conflicts(cluster, described, continues_logs=continues_logs)
        await self._create([each for each in described if each.name not in refusals], refusals)
        await self._grow([each for each in grown if each.name not in refusals], refusals)
        if new or grown:
            await in_slices(self.compare, cluster)
        late = ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "its partitions here are not created yet")
        self._refused_before = self.refusals.keys()
        self.refusals = {name: refusals.get(name, late) for name in sorted(self.incomplete)}

    async def conflicts(self, cluster: SourceCluster, new: Sequence[SourceTopic], *, continues_logs: bool) -> _Refusals:
        """Why topics that exist here cannot become the mirrors of `new`."""
        return await self._conflicts.find(cluster, new, continues_logs=continues_logs)

    async def _create(self, new: Sequence[SourceTopic], refusals: _Refusals) -> None:
        for at in range(0, len(new), TOPICS_PER_DECISION):
            some = new[at : at + TOPICS_PER_DECISION]
            told = await self.configs.read([each.name for each in some])
            await self._context.disks.glance()
            await self._context.commit(partial(self._created, some, told, refusals))
            runner.progressed()

    def _created(
        self, new: Sequence[SourceTopic], told: Mapping[str, Told], refusals: _Refusals, image: Image
    ) -> Iterator[Command]:
        """The commands that create these mirrors, or turn existing topics into them. A refusal stops no other topic."""
        context = self._context
        shares = context.disks.shares()
        for theirs in sliced(new):
            try:
                ours = image.topic_by_name(theirs.name)
                if ours is None:
                    yield decide.create_mirror(
                        image,
                        self._name,
                        theirs.name,
                        source_topic_id=theirs.topic_id,
                        partitions=len(theirs.leaders),
                        replication_factors=(theirs.replication_factor, default_factor(context.live.file, image)),
                        configs=self.configs.for_new(theirs.name, told[theirs.name], {}),
                        new_topic_id=context.new_topic_id,
                        random=context.random,
                        shares=shares,
                    )
                elif self._conflicts.has_examined(ours) and not ours.is_mirrored:
                    configs = self.configs.for_new(ours.name, told[ours.name], ours.configs)
                    is_empty = ours.name not in self._conflicts.with_records
                    yield from decide.take_over(image, ours, self._name, theirs.topic_id, configs, is_empty=is_empty)
            except ApiError as error:
                refusals[theirs.name] = error

    async def _grow(self, grown: Sequence[SourceTopic], refusals: _Refusals) -> None:
        """Add partitions, but only to mirrors that are known to be of the same topic."""
        mirrors = [self._mirror_of(each.name) for each in grown]
        refusals |= await doubted(self._progress, [each for each in mirrors if each is not None])
        grown = [each for each in grown if each.name not in refusals]
        if grown:
            await self._context.disks.glance()
            await self._context.commit(partial(self._grown, grown, refusals))

    def _grown(self, grown: Sequence[SourceTopic], refusals: _Refusals, image: Image) -> Iterator[Command]:
        for theirs in sliced(grown):
            try:
                ours = image.topic_by_name(theirs.name)
                if ours is not None:
                    yield from decide.grow(
                        image,
                        ours,
                        theirs.topic_id,
                        len(theirs.leaders),
                        random=self._context.random,
                        shares=self._context.disks.shares(),
                    )
            except ApiError as error:
                refusals[theirs.name] = error


def _is_described(topic: SourceTopic) -> bool:
    return bool(topic.leaders) and not topic.error_code


def _undescribed(topic: SourceTopic) -> ApiError:
    return ApiError(topic.error_code or ErrorCode.LEADER_NOT_AVAILABLE, "the source does not tell its partitions")
