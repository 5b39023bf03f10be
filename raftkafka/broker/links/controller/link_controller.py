"""The controller's work for one link: loops that follow its topics, its groups, and its configs and rights.

Layer 3. Each round derives its changes from the source and the image, so a new controller simply begins again.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.links.controller.metadata.groups import Groups
from raftkafka.broker.links.controller.metadata.rights import Rights
from raftkafka.broker.links.controller.metadata.setbacks import named
from raftkafka.broker.links.controller.metadata.stops import Stops
from raftkafka.broker.links.controller.metadata.topics import Topics
from raftkafka.broker.links.controller.status.progress import Progress
from raftkafka.broker.links.remarks import first
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.links.selection import Selection
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Topic
from raftkafka.metadata.links import Link
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import SourceCluster

_log = logging.getLogger("raftkafka.links")

INTERVAL_S: Final = 1.0
SLOW_INTERVAL_S: Final = 5.0
RETRY_MAX_S: Final = 5.0
STRETCH_MAX: Final = 5
REST_FACTOR: Final = 3
"""A loop rests this many times as long as its last round took, up to STRETCH_MAX intervals, so a large source does not
keep the controller busy.
"""
PROBLEMS_MAX: Final = 10
STUCK_S: Final = 45.0
"""A round that takes longer is a problem until it ends. It is not cancelled, because the source may just be large."""
MEASURE_S: Final = 2.0
AWAY_S: Final = 15.0
"""A description does not wait for a source that has been silent for this long."""


class LinkController:
    """Keeps a link's metadata in line with its source. `problems` are by the part of the work that has them."""

    def __init__(self, site: ControllerContext, link: Link) -> None:
        self.site = site
        self.link = link
        self.selection = Selection(link.settings)
        self.remote = Remote(link, site.sources)
        self.progress = Progress(site, self.remote)
        self.topics = Topics(site, self.remote, self.selection, self.progress)
        self.stops = Stops(site, self.remote, self.progress)
        self.groups = Groups(site, self.remote, self.selection, self.progress)
        self.rights = Rights(site, self.remote, self.selection)
        self.problems: dict[str, list[str]] = {}
        self.promoting = asyncio.Lock()
        self._changing_topics = asyncio.Lock()
        self._may_repeat = asyncio.Event()
        self._may_repeat.set()
        self._tasks = Tasks()
        self._now = asyncio.get_running_loop().time

    def start(self) -> None:
        if self.link.state is not LinkState.PROMOTED:
            self._keep("topics", self._watch_topics, INTERVAL_S)
        if self.link.state is LinkState.ACTIVE:
            self._keep("groups", self.follow_groups, INTERVAL_S)
            self._keep("configs", self._follow_configs, SLOW_INTERVAL_S)
            self._keep("ACLs", self.rights.follow_acls, SLOW_INTERVAL_S)
            self._keep("quotas", self.rights.follow_quotas, SLOW_INTERVAL_S)

    @property
    def notes(self) -> list[str]:
        """What does not follow although nothing has failed, such as what the source does not offer. May pause."""
        return [*self.topics.notes, *self.groups.notes, *self.rights.notes]

    def succeed(self, before: LinkController) -> None:
        """Keep what the follower of the link's earlier settings has seen of the source."""
        self.progress.succeed(before.progress)
        self.groups.succeed(before.groups)
        self.remote.answered_at = before.remote.answered_at
        if self.link.state is not LinkState.PROMOTED:
            self.topics.succeed(before.topics)

    def stop(self) -> None:
        self._tasks.cancel()
        self.remote.close()

    @contextmanager
    def resting(self) -> Iterator[None]:
        """No loop begins a round. It would compete with a promotion, for which writers wait."""
        self._may_repeat.clear()
        try:
            yield
        finally:
            self._may_repeat.set()

    async def mirrors(self, *states: MirrorState) -> list[Topic]:
        """The link's topics in these states, or in any."""
        return await in_slices(decide.topics_of, self.site.store.image, self.link.name, *states)

    def _keep(self, part: str, work: Callable[[], Awaitable[list[str]]], interval_s: float) -> None:
        self._tasks.start(
            TaskKind.LINK_FOLLOWER,
            partial(self._repeat, part, work, interval_s),
            of=f"{part} of {self.link.name}",
            on_failure=lambda problem: self.problems.update({part: [problem]}),
        )

    async def _repeat(self, part: str, work: Callable[[], Awaitable[list[str]]], interval_s: float) -> None:
        rest_s = interval_s
        while True:
            await self._may_repeat.wait()
            began = self._now()
            stuck = f"a round that follows the {part} has not ended for more than {STUCK_S:g} s"
            alarm = asyncio.get_running_loop().call_later(STUCK_S, self._report, part, [stuck])
            try:
                problems = await work()
                rest_s = min(max(interval_s, REST_FACTOR * (self._now() - began)), STRETCH_MAX * interval_s)
            except ApiError as error:
                # A wrong password must not fill the source's log.
                rest_s = interval_s if error.code.retriable else min(2 * rest_s, RETRY_MAX_S)
                problems = [error.message if error.code is ErrorCode.NETWORK_EXCEPTION else str(error)]
            finally:
                alarm.cancel()
            self._report(part, problems)
            await sleep(rest_s)

    def _report(self, part: str, problems: Sequence[str]) -> None:
        shown = first(problems, PROBLEMS_MAX, "problem", f" with the {part}")
        for problem in shown:
            if problem not in self.problems.get(part, ()):
                _log.warning("link %s: %s: %s", self.link.name, part, problem)
        self.problems[part] = shown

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
                await self.progress.ask_leaders([each for each in await self.mirrors() if each.is_mirrored])

    async def follow_topics(self, *, continues_logs: bool = False) -> None:
        """Raises ApiError."""
        await self._look_at_topics(follows=True, continues_logs=continues_logs)

    async def _look_at_topics(self, *, follows: bool, continues_logs: bool = False) -> SourceCluster:
        async with self._changing_topics:
            cluster = await self.remote.metadata(None)
            if follows:
                await self.topics.follow(cluster, continues_logs=continues_logs)
            else:
                await in_slices(self.topics.compare, cluster)
            await in_slices(self.topics.review, cluster)
            return cluster

    async def finish(self, topics: Sequence[Topic], *, only: Collection[str]) -> list[str]:
        """Before `topics` are promoted, follow all but records and offsets once more. Return what has not moved.

        `only` has the names that the promotion is limited to, if any. Raises ApiError.
        """
        await self.follow_topics()
        for name, refusal in self.topics.refusals.items():
            if not only or name in only:
                code = refusal.code if refusal.code.retriable else ErrorCode.POLICY_VIOLATION
                raise ApiError(code, f"topic {name!r} is not copied: {refusal.message}")
        for refusal in (await self.topics.configs.follow(topics)).values():
            raise refusal
        notes = await in_slices(self.topics.final_notes, {each.name for each in topics}) + await self.rights.finish()
        try:
            return notes + await self.groups.follow_configs()
        except ApiError as error:
            if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise
            return [*notes, str(error)]

    async def _watch_topics(self) -> list[str]:
        if not self.promoting.locked() and (sealed := await self.mirrors(MirrorState.PROMOTING)):
            # The promotion has failed, or the controller that began it has.
            await self.site.commit(
                lambda _: (
                    [] if self.promoting.locked() else [decide.moved(each, MirrorState.COPYING) for each in sealed]
                )
            )
        mirrored = [each for each in await self.mirrors() if each.is_mirrored]
        await in_slices(self.progress.keep_only, mirrored)
        held = await self.progress.ask_leaders(mirrored)
        await self.stops.stop_diverged(mirrored, held)
        if self.problems.get("topics") or self.stops.suspicions or self.progress.failures:
            self.remote.prefer_another_broker()
        cluster = await self._look_at_topics(follows=self.link.state is LinkState.ACTIVE)
        topics = [each for each in mirrored if decide.is_copying(each)]
        self.progress.failures.clear()
        await self.stops.look(topics, cluster, held, await self.progress.read_source_ends(cluster, topics))
        if self.link.state is LinkState.PAUSED and self.topics.incomplete:
            lacking = named("topic", self.topics.incomplete)
            return [*self.topics.problems, f"the link is paused, so it lacks partitions of {lacking}; resume it"]
        return self.topics.problems

    async def follow_groups(self) -> list[str]:
        """Raises ApiError."""
        topics = await self.mirrors(MirrorState.COPYING)
        return await self.groups.follow(topics, sees_offsets_topic=self.topics.sees_offsets_topic)

    async def _follow_configs(self) -> list[str]:
        self.remote.prefer_another_broker()
        await self.topics.configs.follow(await self.mirrors(MirrorState.COPYING))
        return await self.groups.follow_configs()
