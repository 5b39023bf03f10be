"""Runs the steps of a survey side by side.

Invariant: only Metadata, ListOffsets and Fetch can fail a survey. Each step with another request has its own
connections and its own deadline, because a source may ignore that request or close the connection.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.links import CheckLinkResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.source import SourceCluster, SourceTopic
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.survey import (
    acls_and_quotas,
    configs,
    disk_space,
    groups,
    limits,
    promotion,
    topics,
)
from raftkafka.services.links.controller.survey.findings import Findings
from raftkafka.services.links.controller.survey.schemas import Schemas

STEPS_S: Final = 18.0
"""Optional steps end this long after the survey has begun, which is before the request gives up."""
LONG_S: Final = 13.0
"""A check waits this long for the groups and the schemas. A promotion that reads the groups twice at that pace cannot end."""
USUAL_S: Final = 6.0
SHORT_S: Final = 3.0
"""For a step that concerns nothing that moves."""


class Survey:
    """One examination, with a `LinkController` that is not running."""

    def __init__(self, controller: LinkController) -> None:
        self._controller = controller
        self._found = Findings()
        self._now = asyncio.get_running_loop().time
        self._deadline = self._now() + STEPS_S
        self._others_s = 0.0
        """How long the source has taken for its configs, ACLs and quotas."""

    async def reach(self) -> SourceCluster:
        """The metadata of the source. Raises ApiError if that is unusable or this cluster itself."""
        cluster = await self._controller.remote.metadata(None)
        image = self._controller.context.store.image
        own = {(one.host, one.port) for each in image.brokers.values() for one in each.listeners}
        # Clusters from one container image may have the same id.
        if cluster.cluster_id == image.cluster_id and own & set(cluster.brokers.values()):
            servers = self._controller.link.settings.bootstrap_servers
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{servers} is this cluster, and a cluster cannot follow itself")
        return cluster

    async def run(
        self, existing: list[str] | None = None, *, running: LinkController | None = None
    ) -> CheckLinkResponse:
        """A creation passes `existing`, which receives the selected topics that this cluster has too. `running` is the
        controller of a link that exists. Raises ApiError.
        """
        cluster = await self.reach()
        selected = await in_slices(self._controller.topics.selected, cluster)
        if existing is not None:
            existing += [each.name for each in selected if each.name in self._controller.context.store.image.topic_ids]
        group_count = 0
        await asyncio.gather(*[self._try_broker(cluster, each) for each in sorted(cluster.brokers)])
        if not self._found:
            group_count = await self._examine(cluster, selected, long_s=LONG_S if existing is None else USUAL_S)
        await in_slices(promotion.examine_link, self._found, self._controller)
        if running is not None:
            await in_slices(promotion.examine_standstills, self._found, running)
        return CheckLinkResponse(
            source_cluster_id=cluster.cluster_id,
            topic_count=len(selected),
            partition_count=sum([len(each.leaders) for each in selected]),
            group_count=group_count,
            findings=self._found.listed(),
        )

    async def _try_broker(self, cluster: SourceCluster, node_id: int) -> None:
        try:
            await self._controller.remote.metadata([], node_id=node_id)
        except ApiError as error:
            host, port = cluster.brokers[node_id]
            text = f"broker {node_id} of the source advertises {host}:{port}, which this cluster cannot use: {error.message}"
            self._found.note("connection", text, error.code)

    async def _examine(self, cluster: SourceCluster, selected: list[SourceTopic], *, long_s: float) -> int:
        """Run the required steps beside the optional ones. Returns the number of groups with offsets in the selected topics."""
        found = self._found
        controller = self._controller
        context = controller.context
        names = {each.name for each in selected}
        brokers = cluster.brokers.values()
        first = min(cluster.brokers)
        readings = asyncio.gather(
            self._optional_step(brokers, LONG_S, partial(self._timed, partial(configs.read, names))),
            self._examine_groups(brokers, long_s),
            self._optional_step(
                brokers, USUAL_S, partial(self._timed, lambda own: own.acls_and_quotas.findings(names))
            ),
            self._optional_step(brokers, USUAL_S, acls_and_quotas.read_users),
            # Only a broker itself describes its configs.
            self._optional_step([cluster.brokers[first]], SHORT_S, partial(limits.read, first)),
            self._optional_step(brokers, SHORT_S, disk_space.read),
        )
        optional = asyncio.gather(readings, self._examine_schemas(brokers, long_s, names))
        try:
            await self._required_steps(cluster, selected)
        except BaseException:
            optional.cancel()
            await asyncio.gather(optional, return_exceptions=True)
            raise

        await optional
        of_topics, (reading, seconds, round_trip_s), of_acls, users, settings, sizes = readings.result()
        tiered = await in_slices(configs.examine, found, context, selected, of_topics)
        if isinstance(sizes, ApiError):
            found.unread("room", "the sizes of the source's logs", sizes, "Describe")
        else:
            # A tiered topic frees its local segments when a disk fills.
            await in_slices(
                disk_space.examine, found, context, [each for each in selected if each.name not in tiered], *sizes
            )
        await in_slices(acls_and_quotas.examine, found, controller, of_acls, users)
        if isinstance(settings, ApiError):
            found.unread("limits", "the limits of the source's brokers", settings, "DescribeConfigs")
        else:
            limits.examine(found, context, settings, kinds={each.kind for each in reading.groups.values()})
        promotion.examine_pace(found, groups_s=seconds, others_s=self._others_s, round_trip_s=round_trip_s)
        return await in_slices(groups.count, reading, names)

    async def _examine_groups(self, brokers: Collection[tuple[str, int]], seconds: float) -> groups.Timed:
        found = self._found
        controller = self._controller
        timed = await self._optional_step(brokers, seconds, groups.read)
        if isinstance(timed, ApiError):
            promotion.without_groups(found, timed, waited_s=seconds)
            return groups.NO_GROUPS
        await in_slices(groups.examine, found, controller, timed.reading)
        names = groups.with_configs(timed.reading)
        if names:
            read = await self._optional_step(
                brokers, USUAL_S, lambda own: own.remote.source.configs(ResourceType.GROUP, names)
            )
            of_groups = dict.fromkeys(names, read) if isinstance(read, ApiError) else read
            await in_slices(groups.examine_configs, found, controller.context, of_groups)
        return timed

    async def _examine_schemas(
        self, brokers: Collection[tuple[str, int]], seconds: float, selected: Collection[str]
    ) -> None:
        if SCHEMAS_TOPIC in selected:
            schemas = Schemas(self._controller.context.new_schema_check())
            schemas.report(self._found, await self._optional_step(brokers, seconds, schemas.examine))

    async def _required_steps(self, cluster: SourceCluster, selected: list[SourceTopic]) -> None:
        found = self._found
        controller = self._controller
        await topics.examine(found, controller, cluster, selected)
        # A large or distant source must not prevent its link by a search that only informs.
        try:
            async with self._within(SHORT_S):
                await topics.examine_formats(found, controller, cluster, selected)
        except TimeoutError:
            found.note("format", "not all logs could be searched for old formats in time")
        with suppress(TimeoutError):
            async with self._within(USUAL_S):
                await promotion.examine_transactions(found, controller, cluster)

    async def _timed[T](self, step: Callable[[LinkController], Awaitable[T]], own: LinkController) -> T:
        """For a step that a promotion repeats."""
        began = self._now()
        result = await step(own)
        self._others_s += self._now() - began
        return result

    def _within(self, seconds: float) -> asyncio.Timeout:
        return asyncio.timeout_at(min(self._now() + seconds, self._deadline))

    async def _optional_step[T](
        self, brokers: Collection[tuple[str, int]], seconds: float, step: Callable[[LinkController], Awaitable[T]]
    ) -> T | ApiError:
        """Run a step with a controller of its own, which begins at these brokers. Return its result or its failure."""
        link = self._controller.link
        servers = ",".join([f"[{host}]:{port}" for host, port in brokers])
        own = LinkController(
            self._controller.context, replace(link, settings=replace(link.settings, bootstrap_servers=servers))
        )
        try:
            async with self._within(seconds):
                await own.remote.open()
                return await step(own)
        except TimeoutError:
            return ApiError(ErrorCode.REQUEST_TIMED_OUT, "the source has not answered in time")
        except ApiError as error:
            return error
        finally:
            own.stop()
