"""What would refuse a promotion, keep it waiting, or make its writers pause for long.

These are warnings, because none of them prevents a link.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.links import topics_of
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import MISSES_TOMBSTONES
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import SourceCluster
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.metadata.group_failures import WITHOUT_LIST
from raftkafka.services.links.controller.promotion.promotion import ANSWER_S
from raftkafka.services.links.controller.status import standstills
from raftkafka.services.links.controller.status.lag import partition_keys
from raftkafka.services.links.controller.survey.findings import Findings

PAUSE_MAX_S: Final = 10.0
QUIET_S: Final = 1.0
"""The default time for which the source must have rested."""
ROUND_TRIPS: Final = 16
"""The requests that an attempt sends one after another, besides those for groups, configs, ACLs and quotas."""
TRANSACTION_S: Final = 2.0
"""A transaction that stays open for this long is reported."""
POLL_S: Final = 0.2
_ADVICE: Final = "leave out unused groups with --exclude-groups"


def examine_link(found: Findings, controller: LinkController) -> None:
    """The state of an existing link and its mirrors. May pause."""
    image = controller.context.store.image
    link = controller.link
    if not _exists(controller):
        return
    if link.state is LinkState.PAUSED:
        found.note("promotion", "the link is paused, so a promotion is refused; resume it")
    for topic in sliced(topics_of(image, link.name)):
        if topic.is_mirrored:
            for text in _obstacles(image, topic):
                found.note("promotion", text, topic=topic.name)
    offsets = image.topic_by_name(OFFSETS_TOPIC)
    if link.settings.groups and offsets is not None and _lacks_leader(image, offsets):
        found.note("promotion", "a group coordinator here is not available, and a promotion waits for it")


def examine_standstills(found: Findings, running: LinkController) -> None:
    """Note the topics that do not catch up. May pause."""
    if running.link.state is LinkState.ACTIVE:
        reasons = standstills.by_topic(running.context.store.image, running.link, running.progress)
        for name, why in sliced(reasons.items()):
            found.note("promotion", f"does not catch up, and a promotion waits for that: {why}", topic=name)


def _obstacles(image: Image, topic: Topic) -> list[str]:
    mirror = topic.mirror
    texts = []
    assert mirror is not None
    if mirror.state is MirrorState.STOPPED:
        text = f"is stopped, because {mirror.reason}, so a promotion is refused; promote it by force, or delete it here"
        texts.append(text)
    if mirror.state is MirrorState.FORCING:
        texts.append("its promotion by force has begun, so any other promotion is refused; repeat that")
    if mirror.misses_tombstones:
        texts.append(f"is no true copy, so a promotion is refused: {MISSES_TOMBSTONES}")
    least = int(topic.configs.get("min.insync.replicas", image.defaults.min_insync_replicas))
    if _lacks_leader(image, topic):
        texts.append("has a partition without a leader here, and a promotion waits for one")
    elif any(len(each.isr) < min(least, len(each.replicas)) for each in sliced_rows(topic.partitions)):
        texts.append("has fewer in-sync replicas here than min.insync.replicas, which can block a promotion")
    return texts


def _lacks_leader(image: Image, topic: Topic) -> bool:
    return any(not image.is_active(each.leader) for each in sliced_rows(topic.partitions))


def _exists(controller: LinkController) -> bool:
    return controller.context.store.image.links.get(controller.link.name) == controller.link


async def examine_transactions(found: Findings, controller: LinkController, cluster: SourceCluster) -> None:
    """Watch the transactions that are open in the topics of an existing link, until they end or TRANSACTION_S is over."""
    if not _exists(controller):
        return
    source = controller.remote.source
    now = asyncio.get_running_loop().time
    partitions = await in_slices(partition_keys, await controller.mirrors(MirrorState.COPYING, MirrorState.PROMOTING))
    ends = await source.offsets(cluster, partitions, LATEST)
    stable = await source.offsets(cluster, partitions, LATEST, read_committed=True)
    begins = {}  # The first offset of the oldest open transaction, by partition.
    for name, first in stable.items():
        end = ends[name]
        if isinstance(first, int) and isinstance(end, int) and first < end:
            begins[name] = first
    deadline = now() + TRANSACTION_S
    while begins and now() < deadline:
        await sleep(POLL_S)
        stable = await source.offsets(cluster, begins, LATEST, read_committed=True)
        begins = {name: first for name, first in begins.items() if stable[name] == first}
    for topic, index in begins:
        text = "has an open transaction at the source, and a promotion waits for its end; abort it if it hangs"
        found.note("promotion", text, partition=f"{topic}-{index}")


def examine_pace(found: Findings, *, groups_s: float, others_s: float, round_trip_s: float) -> None:
    """An attempt reads the groups twice, and the configs, ACLs and quotas once."""
    attempt_s = 2 * groups_s + others_s + ROUND_TRIPS * round_trip_s
    if attempt_s > ANSWER_S:
        outcome = f"a promotion would need about {attempt_s:.0f} s, and cannot end within its {ANSWER_S:g} s"
    elif QUIET_S + attempt_s > PAUSE_MAX_S:
        outcome = f"writers would pause for about {QUIET_S + attempt_s:.0f} s during a promotion"
    else:
        return
    times = f"{groups_s:.1f} s for its groups, {others_s:.1f} s for configs and ACLs, and {round_trip_s:.2f} s for a request"
    found.note("promotion", f"the source takes {times}, so {outcome}; {_ADVICE}, or promote fewer topics at a time")


def without_groups(found: Findings, error: ApiError, *, waited_s: float) -> None:
    """The groups could not be read at all."""
    if error.code is ErrorCode.REQUEST_TIMED_OUT:
        outcome = "cannot end" if 2 * waited_s > ANSWER_S else f"pauses writers for over {2 * waited_s:g} s, or fails"
        text = f"the source has not told its groups within {waited_s:g} s, so their offsets may not follow"
        found.note("promotion", f"{text}, and a promotion that reads them {outcome}; {_ADVICE}; {WITHOUT_LIST}")
    else:
        found.note("group", f"the groups cannot be examined, and a promotion waits for them: {error.message}")
