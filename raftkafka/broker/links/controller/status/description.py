"""Describes a link from the image and from what its follower has seen last.

Layer 3. Invariants (L15, L16): a lag of 0 means that nothing is missing, and a partition that stands still has a problem.
"""

from __future__ import annotations

from math import inf
from typing import Final

from raftkafka.broker.links.controller.link_controller import LinkController
from raftkafka.broker.links.controller.status.progress import CURRENT_S
from raftkafka.metadata.decide.links import is_copying, topics_of
from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.metadata.links import MISSES_TOMBSTONES, NOTHING_COPIED
from raftkafka.model.api import links as api
from raftkafka.model.ids import NO_NODE, NO_OFFSET, Offset
from raftkafka.model.slices import sliced, sliced_rows

STANDSTILL_S: Final = 20.0
NAMES_SHOWN: Final = 20
PROBLEM_CHARS: Final = 200
"""Of a single partition. Its topic has the first problem in full."""
UNLISTED: Final = (
    "the source does not list the topic: it was deleted there, or the link's user may no longer describe it"
)


def described(follower: LinkController, request: api.DescribeLinks) -> api.DescribedLink:
    """May pause."""
    link, image = follower.link, follower.site.store.image
    topics = [_topic(follower, each, request) for each in sliced(topics_of(image, link.name))]
    copied = image.copied_rights.get(link.name, NOTHING_COPIED)
    silent_s = 0.0 if link.state is api.LinkState.PROMOTED else follower.remote.silent_s
    lags = [each.lag for each in topics if each.state is not api.MirrorState.STOPPED]
    return api.DescribedLink(
        name=link.name,
        state=link.state,
        settings=link.settings,
        source_cluster_id=link.source_cluster_id,
        security_protocol=link.security_protocol,
        lag=_total(lags, is_whole=silent_s < CURRENT_S and not follower.topics.incomplete),
        silent_ms=int(silent_s * 1000),
        group_count=len(follower.groups),
        acl_count=len(copied.acls),
        quota_count=len(copied.quotas),
        problems=tuple(dict.fromkeys([one for each in follower.problems.values() for one in each])),
        topics=tuple(sorted(topics, key=lambda each: each.name)),
        notes=(*follower.notes, *_handed_over(list(copied.topics))) if request.include_notes else (),
    )


def _handed_over(names: list[str]) -> list[str]:
    shown = ", ".join(map(repr, names[:NAMES_SHOWN]))
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return [f"these topics were promoted and then deleted, and are not copied again: {shown}{more}"] if names else []


def _topic(follower: LinkController, topic: Topic, request: api.DescribeLinks) -> api.MirroredTopic:
    mirror, progress = topic.mirror, follower.progress
    assert mirror is not None
    if mirror.is_promoted:
        return api.MirroredTopic(name=topic.name, state=mirror.state, partition_count=len(topic.partitions), lag=0)
    rows, troubles = [], []
    for state in sliced_rows(topic.partitions):
        key = topic.topic_id, state.index
        led = progress.led.get(key)
        why = None if mirror.state is api.MirrorState.STOPPED else _why_not_advancing(follower, topic, state)
        if why:
            troubles.append(f"partition {state.index}: {why}")
        lag = progress.lag(key)
        is_doubted = lag == 0 and (topic.name, state.index) in progress.failures
        rows.append(
            api.MirroredPartition(
                partition=state.index,
                end_offset=NO_OFFSET if led is None else led.high_watermark,
                source_end_offset=Offset(progress.source_end(key)),
                lag=-1 if mirror.state is api.MirrorState.STOPPED or is_doubted else lag,
                problem=why[:PROBLEM_CHARS] if why and request.include_notes else None,
            )
        )
    is_interrupted = mirror.state is api.MirrorState.FORCING and not follower.promoting.locked()
    suspicion = follower.stops.suspicions.get(topic.topic_id, ("",))[0]
    problems = [
        mirror.reason or (suspicion and (UNLISTED if topic.name in follower.topics.unlisted else suspicion)),
        is_interrupted and "its promotion by force is not finished; repeat it",
        troubles and troubles[0] + (f" (one of {len(troubles)} partitions with a problem)" * (len(troubles) > 1)),
        mirror.misses_tombstones and MISSES_TOMBSTONES,
        mirror.state is api.MirrorState.COPYING and follower.topics.config_problems.get(topic.name),
    ]
    return api.MirroredTopic(
        name=topic.name,
        state=mirror.state,
        partition_count=len(rows),
        lag=_total([each.lag for each in rows], is_whole=topic.name not in follower.topics.incomplete),
        problem="; ".join([each for each in problems if isinstance(each, str) and each]) or None,
        partitions=tuple(rows) if request.include_partitions else (),
    )


def standstills(follower: LinkController) -> dict[str, str]:
    """By topic, why one of its partitions has a lag that its leader cannot copy, or has long not copied. May pause."""
    found, progress = {}, follower.progress
    for topic in sliced(topics_of(follower.site.store.image, follower.link.name, api.MirrorState.COPYING)):
        for state in sliced_rows(topic.partitions):
            key = topic.topic_id, state.index
            is_failing = key in progress.led and progress.led[key].problem and progress.lag(key) > 0
            is_stuck = is_failing or progress.standstill_s(key) >= STANDSTILL_S
            if is_stuck and (why := _why_not_advancing(follower, topic, state)):
                found[topic.name] = why
                break
    return found


def _why_not_advancing(follower: LinkController, topic: Topic, state: PartitionState) -> str | None:
    """The leader knows best, then the source. A standstill that neither explains is a problem all the same."""
    progress, link, key = follower.progress, follower.link, (topic.topic_id, state.index)
    if (led := progress.led.get(key)) is None:
        return "it has no leader here" if state.leader == NO_NODE else "its leader here has not reported"
    if why := led.divergence or led.problem or progress.failures.get((topic.name, state.index)):
        return str(why)
    if (still_s := progress.standstill_s(key)) < STANDSTILL_S:
        return None
    if progress.lag(key) < 0:
        return "the source does not tell its end offset, so the lag is unknown" if is_copying(topic) else None
    if link.state is api.LinkState.PAUSED:
        return "the link is paused; resume it"
    if still_s == inf:
        return "the controller has changed, and has not seen the copy advance yet"
    still = f"the copy stands still at offset {led.high_watermark}"
    if rate := link.settings.throttled_rate:
        return f"{still}; the link is throttled to {rate} bytes/s, which may be too little"
    return f"{still}, and node {state.leader} reports no error; see its log and its replicas, and the source's leader"


def _total(lags: list[int], *, is_whole: bool) -> int:
    """Unless the lags are those of the whole source, their sum cannot show that nothing is missing."""
    return sum(lags) if -1 not in lags and (is_whole or any(lags)) else -1
