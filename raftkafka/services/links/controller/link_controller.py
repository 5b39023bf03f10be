"""The controller's work for one link: duties that follow the source's topics, groups, configs, ACLs and quotas.

Each round derives its changes from the source and the image, so a new controller simply begins again.

The controller asks the leaders for their progress. They do not report on their own.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import Link
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import SourceCluster
from raftkafka.services.links.controller.metadata.acls_and_quotas import AclsAndQuotas
from raftkafka.services.links.controller.metadata.group_offsets import Groups
from raftkafka.services.links.controller.metadata.topic_creation import Topics
from raftkafka.services.links.controller.metadata.topic_stopper import TopicStopper
from raftkafka.services.links.controller.periodic_duty import Duty, Round
from raftkafka.services.links.controller.selection import Selection
from raftkafka.services.links.controller.status.lag import Progress
from raftkafka.services.links.controller.status.link_watch import LinkWatch
from raftkafka.services.links.controller.summaries import named
from raftkafka.services.links.source_cluster import Remote

INTERVAL_S: Final = 1.0
SLOW_INTERVAL_S: Final = 5.0
MEASURE_S: Final = 2.0
"""How long a description waits for the source, and again for the leaders here."""
AWAY_S: Final = 15.0
"""A description does not wait for a source that has been silent for this long."""


class LinkController:
    """Keeps a link's metadata in line with its source. It serves one version of the link's settings and state."""

    def __init__(self, context: ControllerContext, link: Link) -> None:
        self.context = context
        self.link = link
        self.selection = Selection(link.settings)
        self.remote = Remote(link, context.sources)
        self.progress = Progress(context, self.remote)
        self.topics = Topics(context, self.remote, self.selection, self.progress)
        self.stopper = TopicStopper(context, self.remote, self.progress)
        self.groups = Groups(context, self.remote, self.selection, self.progress)
        self.acls_and_quotas = AclsAndQuotas(context, self.remote, self.selection)
        self.promoting = asyncio.Lock()
        """A promotion holds this lock. Without it, a sealed topic is left over from one that has failed."""
        self._changing_topics = asyncio.Lock()
        self._may_run = asyncio.Event()
        self._may_run.set()
        self._duties: dict[str, Duty] = {}
        self._tasks = Tasks()

    def start(self) -> None:
        """Start the duties. A paused link only observes its topics, and a promoted one does nothing."""
        if self.link.state is not LinkState.PROMOTED:
            self._start_duty("topics", self._watch_topics, INTERVAL_S)
        if self.link.state is LinkState.ACTIVE:
            self._start_duty("groups", self.follow_groups, INTERVAL_S)
            self._start_duty("configs", self._follow_configs, SLOW_INTERVAL_S)
            self._start_duty("ACLs", self.acls_and_quotas.follow_acls, SLOW_INTERVAL_S)
            self._start_duty("quotas", self.acls_and_quotas.follow_quotas, SLOW_INTERVAL_S)
            LinkWatch(self.context, self.remote, self.progress).start(self._tasks)

    def _start_duty(self, part: str, work: Round, interval_s: float) -> None:
        duty = Duty(part, work, interval_s=interval_s, remote=self.remote, may_run=self._may_run)
        self._duties[part] = duty
        duty.start(self._tasks)

    def stop(self) -> None:
        self._tasks.cancel()
        self.remote.close()

    def succeed(self, before: LinkController) -> None:
        """Keep what the controller of the link's earlier settings has seen of the source."""
        self.progress.succeed(before.progress)
        self.groups.succeed(before.groups)
        self.remote.answered_at = before.remote.answered_at
        if self.link.state is not LinkState.PROMOTED:
            self.topics.succeed(before.topics)

    @property
    def problems(self) -> list[str]:
        """What the node's table has about the duties. A cause that several duties have appears once."""
        causes = [cause for duty in self._duties.values() for cause in duty.problems]
        return list(dict.fromkeys(causes))

    @property
    def notes(self) -> list[str]:
        """What does not follow although nothing has failed, such as what the source does not offer. May pause."""
        return [*self.topics.notes, *self.groups.notes, *self.acls_and_quotas.notes]

    @contextmanager
    def resting(self) -> Iterator[None]:
        """No duty begins a round in this block. It would compete with a promotion, for which writers wait."""
        self._may_run.clear()
        try:
            yield
        finally:
            self._may_run.set()

    async def mirrors(self, *states: MirrorState) -> list[Topic]:
        """The link's topics in these states, or in any."""
        return await in_slices(decide.topics_of, self.context.store.image, self.link.name, *states)

    async def _unpromoted_mirrors(self) -> list[Topic]:
        return [each for each in await self.mirrors() if each.is_mirrored]

    # For requests

    async def measure(self) -> None:
        """Bring the lag up to date, as far as both sides answer at once."""
        topics = await self.mirrors(MirrorState.COPYING, MirrorState.PROMOTING)
        if self.link.state is not LinkState.PROMOTED and self.remote.silent_s < AWAY_S:
            with suppress(ApiError, TimeoutError):
                async with asyncio.timeout(MEASURE_S):
                    cluster = await self.remote.metadata(None)
                    await in_slices(self.topics.compare, cluster)
                    await self.progress.read_source_ends(cluster, topics)
        with suppress(TimeoutError):
            async with asyncio.timeout(MEASURE_S):
                await self.progress.ask_leaders(await self._unpromoted_mirrors())

    async def follow_topics(self, *, continues_logs: bool = False) -> None:
        """Create and grow the mirrors now. `continues_logs` is as in `Topics.follow`. Raises ApiError."""
        await self._look_at_topics(follows=True, continues_logs=continues_logs)

    async def finish(self, topics: Sequence[Topic], *, only: Collection[str]) -> list[str]:
        """Before `topics` are promoted, follow all but records and offsets once more. Return what has not moved.

        `only` has the names that the promotion is limited to, if any. Raises ApiError.
        """
        await self.follow_topics()
        for name, refusal in self.topics.refusals.items():
            if not only or name in only:
                code = refusal.code if refusal.code.retriable else ErrorCode.POLICY_VIOLATION
                raise ApiError(code, f"topic {name!r} is not copied: {refusal.message}")
        await self.topics.configs.finish(topics, may_go_without=self.selection.excludes_topic)

        notes = await in_slices(self.topics.final_notes, {each.name for each in topics})
        notes += await self.acls_and_quotas.finish()
        notes += await self.groups.follow_configs()
        return notes

    # The rounds of the duties. Each returns its problems, or raises ApiError.

    async def _watch_topics(self) -> list[str]:
        """Follow the source's topics, measure their lag, and stop those that the source does not continue."""
        await self._unseal_abandoned_topics()
        mirrors = await self._unpromoted_mirrors()
        await in_slices(self.progress.keep_only, mirrors)
        # The leaders report first. A source that ends below these reports afterwards has lost records.
        reports = await self.progress.ask_leaders(mirrors)
        await self.stopper.stop_diverged(mirrors, reports)

        # The trouble may come from one broker whose view is out of date.
        if self._duties["topics"].problems or self.stopper.suspicions or self.progress.failures:
            self.remote.prefer_another_broker()
        cluster = await self._look_at_topics(follows=self.link.state is LinkState.ACTIVE)
        copying = [each for each in mirrors if decide.is_copying(each)]
        self.progress.failures.clear()
        source_ends = await self.progress.read_source_ends(cluster, copying)
        await self.stopper.look(copying, cluster, reports, source_ends)

        problems = self.topics.problems
        if self.link.state is LinkState.PAUSED and self.topics.incomplete:
            lacking = named("topic", self.topics.incomplete)
            problems.append(f"the link is paused, so it lacks partitions of {lacking}; resume it")
        return problems

    async def _unseal_abandoned_topics(self) -> None:
        """Copy again the topics of a promotion that has failed, or whose controller has."""
        if self.promoting.locked():
            return
        sealed = await self.mirrors(MirrorState.PROMOTING)

        def unseal(_: Image) -> list[Command]:
            if self.promoting.locked():
                return []  # Another promotion has begun while this decision waited.
            return [decide.moved(each, MirrorState.COPYING) for each in sealed]

        if sealed:
            await self.context.commit(unseal)

    async def _look_at_topics(self, *, follows: bool, continues_logs: bool = False) -> SourceCluster:
        async with self._changing_topics:
            cluster = await self.remote.metadata(None)
            if follows:
                await self.topics.follow(cluster, continues_logs=continues_logs)
            else:
                await in_slices(self.topics.compare, cluster)
            await in_slices(self.topics.review, cluster)
            return cluster

    async def follow_groups(self) -> list[str]:
        """Copy the offsets of the selected groups."""
        topics = await self.mirrors(MirrorState.COPYING)
        return await self.groups.follow(topics, sees_offsets_topic=self.topics.sees_offsets_topic)

    async def _follow_configs(self) -> list[str]:
        self.remote.prefer_another_broker()
        await self.topics.configs.follow(await self.mirrors(MirrorState.COPYING))
        return await self.groups.follow_configs()
