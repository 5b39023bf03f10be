"""Describes a link from the image and from what its follower has seen last. Layer 3."""

from __future__ import annotations

from raftkafka.broker.links.follower import Follower
from raftkafka.metadata.decide.links import topics_of
from raftkafka.metadata.image import Topic
from raftkafka.metadata.links import MISSES_TOMBSTONES, NOTHING_COPIED
from raftkafka.model.api.links import (
    DescribedLink,
    DescribeLinks,
    LinkState,
    MirroredPartition,
    MirroredTopic,
    MirrorState,
)
from raftkafka.model.ids import NO_OFFSET, Offset
from raftkafka.model.slices import sliced, sliced_rows


def described(follower: Follower, request: DescribeLinks) -> DescribedLink:
    """May pause."""
    link, image = follower.link, follower.site.store.image
    topics = [_topic(follower, each, request.include_partitions) for each in sliced(topics_of(image, link.name))]
    copied = image.copied_rights.get(link.name, NOTHING_COPIED)
    return DescribedLink(
        name=link.name,
        state=link.state,
        settings=link.settings,
        source_cluster_id=link.source_cluster_id,
        security_protocol=link.security_protocol,
        lag=_total([each.lag for each in topics if each.state is not MirrorState.STOPPED]),
        silent_ms=0 if link.state is LinkState.PROMOTED else int(follower.remote.silent_s * 1000),
        group_count=len(follower.groups),
        acl_count=len(copied.acls),
        quota_count=len(copied.quotas),
        problems=tuple(dict.fromkeys([one for each in follower.problems.values() for one in each])),
        topics=tuple(sorted(topics, key=lambda each: each.name)),
        notes=tuple(follower.notes) if request.include_notes else (),
    )


def _topic(follower: Follower, topic: Topic, include_partitions: bool) -> MirroredTopic:
    mirror, progress = topic.mirror, follower.progress
    assert mirror is not None
    if mirror.is_promoted:
        return MirroredTopic(name=topic.name, state=mirror.state, partition_count=len(topic.partitions), lag=0)
    rows, problem = [], None
    for state in sliced_rows(topic.partitions):
        key = topic.topic_id, state.index
        led, failure = progress.led.get(key), progress.failures.get((topic.name, state.index))
        why = "its leader here has not reported" if led is None else led.problem or (failure and str(failure))
        problem = problem or (why and f"partition {state.index}: {why}")
        rows.append(
            MirroredPartition(
                partition=state.index,
                end_offset=NO_OFFSET if led is None else led.high_watermark,
                source_end_offset=Offset(progress.source_end(key)),
                lag=-1 if mirror.state is MirrorState.STOPPED else progress.lag(key),
            )
        )
    if mirror.state is MirrorState.FORCING and not follower.promoting.locked():
        problem = "its promotion by force was interrupted; repeat it"
    suspicion = follower.stops.suspicions.get(topic.topic_id, ("",))[0]
    doubt = MISSES_TOMBSTONES if mirror.misses_tombstones else None
    return MirroredTopic(
        name=topic.name,
        state=mirror.state,
        partition_count=len(rows),
        lag=_total([each.lag for each in rows]),
        problem=mirror.reason or suspicion or problem or doubt or follower.topics.config_problems.get(topic.name),
        partitions=tuple(rows) if include_partitions else (),
    )


def _total(lags: list[int]) -> int:
    return -1 if -1 in lags else sum(lags)
