"""Whether the offsets and configs of the source's groups follow, and whether the groups can run here."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.decide.available_brokers import available_brokers
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import SourceConfig
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.metadata.group_failures import WITHOUT_GROUPS, WITHOUT_LIST
from raftkafka.services.links.controller.metadata.group_offsets import Reading
from raftkafka.services.links.controller.survey.findings import Findings
from raftkafka.services.links.source_cluster import is_unsupported
from raftkafka.settings.values import GroupSettings

WITH_CONFIGS: Final = ("consumer", "share")


class Timed(NamedTuple):
    """The groups, how long it took to read them, and how long one request takes."""

    reading: Reading
    seconds: float
    round_trip_s: float


NO_GROUPS: Final = Timed(reading=Reading(groups={}, offsets={}, refusals={}, gaps=[]), seconds=0.0, round_trip_s=0.0)


async def read(controller: LinkController) -> Timed:
    """Read the groups as a promotion would, and measure the time. Raises ApiError."""
    if not controller.link.settings.groups:
        return NO_GROUPS
    now = asyncio.get_running_loop().time
    remote = controller.remote
    # A promotion has its connections already, so connecting does not count.
    cluster = await remote.metadata([])
    await asyncio.gather(*[remote.metadata([], node_id=each) for each in cluster.brokers])
    asked_at = now()
    await remote.metadata([])
    began = now()
    reading = await controller.groups.read(cluster)
    return Timed(reading=reading, seconds=now() - began, round_trip_s=began - asked_at)


def with_configs(reading: Reading) -> list[str]:
    return [name for name in reading.offsets if reading.groups[name].kind in WITH_CONFIGS]


def count(reading: Reading, topics: Collection[str]) -> int:
    """The groups with offsets in these topics. May pause."""
    return sum(any(topic in topics for topic, _ in each) for each in sliced(reading.offsets.values()))


def examine(found: Findings, controller: LinkController, reading: Reading) -> None:
    """Note the groups whose offsets do not follow, or that cannot run here. May pause."""
    context = controller.context
    _unread(found, controller, reading)
    for name in controller.selection.named_groups:
        if name not in reading.groups and "." not in name and not reading.gaps:
            found.note("group", "does not exist at the source, or the link's user may not describe it", group=name)
    settings = context.live.file.groups
    for name, group in sliced(reading.groups.items()):
        why = _why_not_served(group.kind, settings)
        if why is not None:
            found.note("group", why, group=name)
    most = settings.offset_metadata_max_bytes
    for name, offsets in sliced(reading.offsets.items()):
        if reading.groups[name].kind == "share":
            text = (
                "only the start offsets of a share group move; unless its lag is 0, it may get finished records again"
            )
            found.note("group", text, group=name)
        if any(len(metadata) > most for _, metadata in sliced(offsets.values())):
            text = f"commits more metadata than offset.metadata.max.bytes={most} allows here, so its commits will fail"
            found.note("limits", text, group=name)
    if reading.offsets:
        _offsets_topic(found, context)


def _unread(found: Findings, controller: LinkController, reading: Reading) -> None:
    for gap in reading.gaps:
        if is_unsupported(gap) or controller.groups.is_spared(gap):
            text = f"the source does not list its groups ({gap.code.name}), so only those that the patterns name in full follow"
            found.note("group", text)
        else:
            text = f"the list of groups may be incomplete, and a promotion waits for it: {gap}"
            found.note("group", f"{text}; {WITHOUT_LIST}")
    for name, refusal in sliced(reading.refusals.items()):
        if refusal.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
            text = "the link's user lacks the permission Describe, so no offsets follow, and a promotion waits for them"
            found.note("rights", f"{text}; {WITHOUT_GROUPS}", group=name)
        elif is_unsupported(refusal):
            found.note(
                "group", f"the source does not tell its offsets ({refusal.code.name}), so none follow", group=name
            )
        else:
            text = f"cannot be examined now ({refusal.code.name}), and a promotion waits for it"
            found.note("group", f"{text}; {WITHOUT_GROUPS}", group=name)


def _why_not_served(kind: str, settings: GroupSettings) -> str | None:
    if kind == "streams":
        return (
            "is a streams group, which this cluster does not serve; its offsets follow, "
            "but the application starts here only with group.protocol=classic"
        )
    if kind == "consumer" and not settings.consumer.is_enabled:
        return (
            "uses the consumer protocol, which is turned off here; "
            "add it to group.coordinator.rebalance.protocols, or use group.protocol=classic"
        )
    if kind not in ("classic", *WITH_CONFIGS):
        return f"has the type {kind[:100]!r}, which this cluster does not serve, so its application cannot run here"
    return None


def _offsets_topic(found: Findings, context: ControllerContext) -> None:
    image = context.store.image
    factor = context.live.file.groups.offsets_topic_replication_factor or 0
    if OFFSETS_TOPIC not in image.topic_ids and factor > len(available_brokers(image)):
        text = f"offsets.topic.replication.factor={factor} needs more brokers here, so no offsets can be stored"
        found.note("promotion", f"{text}, and a promotion waits for that")


def examine_configs(
    found: Findings, context: ControllerContext, configs: Mapping[str, Mapping[str, SourceConfig] | ApiError]
) -> None:
    """Note the configs of groups that do not follow. May pause."""
    for name, theirs in sliced(configs.items()):
        refusals: list[str] = []
        if not isinstance(theirs, ApiError):
            own = {key: each.value for key, each in theirs.items() if each.is_own}
            list(decide.configure_group(context.store.image, name, own, context.live.file.groups, refusals.append))
        elif theirs.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
            text = "the link's user lacks the permission DescribeConfigs, so no group configs follow"
            found.note("rights", f"{text}, and a promotion waits for them", group=name)
        else:
            waits = "" if is_unsupported(theirs) else ", and a promotion waits for them"
            refusals.append(f"the source does not tell them ({theirs.code.name}){waits}")
        for refusal in refusals:
            found.note("group", f"its configs do not follow: {refusal}", group=name)
