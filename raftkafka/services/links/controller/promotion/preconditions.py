"""The conditions of a promotion. Each check raises ApiError, with a retriable code if waiting can help."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.links import is_copying
from raftkafka.metadata.image import Topic
from raftkafka.metadata.links import MISSES_TOMBSTONES, Link
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.api.mirrors import LedMirror
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import FirstBatch, SourceCluster, TopicPartitionTuple
from raftkafka.record.copying import is_same_batch, is_stand_in
from raftkafka.record.header import BatchHeader, read_header
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.metadata.group_reading import Reading, has_all_coordinators
from raftkafka.services.links.controller.metadata.topic_stopper import why_not_continued
from raftkafka.services.links.controller.status.lag import Key, Led, partition_keys
from raftkafka.services.links.divergence import diverged
from raftkafka.storage.config import log_config

REREAD_BYTES: Final = 2 << 20
REREAD_S: Final = 1.0

_Batches = dict[TopicPartitionTuple, BatchHeader]


def not_yet(reason: str) -> ApiError:
    """An error after which the promotion is attempted again."""
    return ApiError(ErrorCode.OFFSET_NOT_AVAILABLE, reason)


async def together[First, Second](first: Awaitable[First], second: Awaitable[Second]) -> tuple[First, Second]:
    """Run two independent steps at once. Both end before an error is raised, and that of `first` has priority."""
    one, other = await asyncio.gather(first, second, return_exceptions=True)
    if isinstance(one, BaseException):
        raise one
    if isinstance(other, BaseException):
        raise other
    return one, other


def check_promotable(link: Link, topics: Sequence[Topic]) -> None:
    """The link and its topics allow a promotion without force."""
    if link.state is LinkState.PAUSED:
        raise ApiError(ErrorCode.POLICY_VIOLATION, f"link {link.name!r} is paused; resume it, or promote by force")
    for topic in topics:
        if topic.mirror is not None and topic.mirror.state is MirrorState.STOPPED:
            raise _stopped(topic, topic.mirror.reason)
        if topic.mirror is not None and topic.mirror.state is MirrorState.FORCING:
            text = f"a promotion by force of topic {topic.name!r} has begun; repeat that"
            raise ApiError(ErrorCode.POLICY_VIOLATION, text)
        if topic.mirror is not None and topic.mirror.misses_tombstones:
            raise _keeps_deleted_keys(topic.name)


def _keeps_deleted_keys(topic: str) -> ApiError:
    text = f"topic {topic!r}: {MISSES_TOMBSTONES}, or accept these keys with --force --topic {topic}"
    return ApiError(ErrorCode.POLICY_VIOLATION, text)


def _stopped(topic: Topic, reason: str) -> ApiError:
    text = f"topic {topic.name!r} is stopped, because {reason}; promote it by force, or delete it here"
    return ApiError(ErrorCode.POLICY_VIOLATION, text)


async def check_quiet(
    controller: LinkController, cluster: SourceCluster, topics: Sequence[Topic], quiet_ms: int
) -> Led:
    """The source's logs and offsets rest, no transaction is open there, and the copies have caught up. Returns the
    leaders' reports.
    """
    rested_since = asyncio.get_running_loop().time() - quiet_ms / 1000
    # Groups are read even while the logs still move, so that both rests run at the same time.
    led, reading = await together(_check_logs(controller, cluster, topics, quiet_ms), controller.groups.read(cluster))
    if reading.verdict.waits:
        raise not_yet(reading.verdict.waits[0])
    for topic in topics:
        if quiet_ms and reading.offsets and controller.groups.moved_at.get(topic.name, rested_since) > rested_since:
            raise not_yet(f"groups at the source still commit offsets of topic {topic.name!r}")
    return led


async def _check_logs(
    controller: LinkController, cluster: SourceCluster, topics: Sequence[Topic], quiet_ms: int
) -> Led:
    """The part of `check_quiet` that concerns the logs."""
    progress = controller.progress
    source = controller.remote.source
    keys = await in_slices(partition_keys, topics)
    ends = await _source_ends(controller, cluster, topics, keys)
    rested_since = asyncio.get_running_loop().time() - quiet_ms / 1000
    if quiet_ms and any(progress.source_ends[key].since > rested_since for key in ends):
        busy = max(keys, key=lambda each: progress.source_ends[keys[each]].since)
        raise not_yet(f"the source still takes writes to topic {busy[0]!r}")
    stable, starts, led = await asyncio.gather(
        source.offsets(cluster, keys, LATEST, read_committed=True),
        source.offsets(cluster, keys, EARLIEST),
        progress.ask_leaders(topics),
    )

    def compare() -> None:
        copying = {each.topic_id for each in sliced(topics) if is_copying(each)}
        for source_partition, key in sliced(keys.items()):
            if _number(stable[source_partition]) < ends[key]:
                raise not_yet(f"the source has an open transaction in {_name(source_partition)}")
            report = led.get(key)
            if report is None:
                raise not_yet(f"the leader of {_name(source_partition)} here does not answer")
            if report.problem == MISSES_TOMBSTONES:  # The metadata does not have this doubt yet.
                raise _keeps_deleted_keys(source_partition[0])
            _check_caught_up(source_partition, report, starts[source_partition], ends[key])
            # Sealing would end the leader's comparison. Under a quota, it may take longer than an attempt.
            if not report.is_verified and report.topic_id in copying:
                text = f"the last batch of {_name(source_partition)} is still being compared with the source's"
                raise not_yet(f"{text}{_explanation(report)}")

    await in_slices(compare)
    return led


def _check_caught_up(source_partition: TopicPartitionTuple, report: LedMirror, start: int | ApiError, end: int) -> None:
    """The copy has the source's `start` and `end`."""
    if report.high_watermark != end:
        part = "end"
    elif report.log_start_offset < _number(start):
        part = "start"
    else:
        return
    topic, index = source_partition
    why = _explanation(report) or f" with the {part} of partition {index}"
    raise not_yet(f"the copy of topic {topic!r} has not caught up{why}")


def _explanation(report: LedMirror) -> str:
    """The end of a sentence, with the reason that the leader has given, if any."""
    reason = report.divergence or report.problem
    return f": {reason}" if reason else ""


def check_settled(sealed: Sequence[Topic], led: Led) -> None:
    """The logs here have their final ends. May pause."""
    for topic in sliced(sealed):
        assert topic.mirror is not None
        for state in topic.partitions:
            row = led.get((topic.topic_id, state.index))
            name = _name((topic.name, state.index))
            if row is None or row.final is None or row.mirror_epoch != topic.mirror.epoch:
                raise not_yet(f"the leader of {name} here has not stopped copying")
            if not row.final.is_settled:
                raise not_yet(f"the replicas of {name} here are not in sync")


async def check_checksums(
    controller: LinkController, cluster: SourceCluster, sealed: Sequence[Topic], led: Led, *, copying: Led
) -> None:
    """The source has the last batch of each log. Those before it were verified one by one as they were copied.

    `copying` are the leaders' reports from before the seal. If one has compared this very batch with the source's, the
    batch is read again only within REREAD_BYTES and REREAD_S, because the writers are waiting and the source may have a
    quota.
    """
    topics = {each.name: each for each in sealed}
    unknown, known = await in_slices(_last_batches, sealed, led, copying)
    lasts = unknown | known

    async def read(some: _Batches) -> dict[TopicPartitionTuple, FirstBatch | ApiError | None]:
        wanted = {source_partition: (each.last_offset, each.batch_size) for source_partition, each in some.items()}
        return await controller.remote.source.first_batches(cluster, wanted)

    found = await read(unknown)
    with suppress(TimeoutError):
        async with asyncio.timeout(REREAD_S):
            found |= await read(known)

    def difference() -> tuple[Topic, str] | None:
        for source_partition, first in sliced(found.items()):
            if isinstance(first, ApiError):
                raise not_yet(str(first))
            ours = lasts[source_partition]
            topic = topics[source_partition[0]]
            theirs = None if first is None else read_header(first.header)
            if theirs is not None and theirs.base_offset <= ours.last_offset and theirs.crc != ours.crc:
                compacts = log_config(controller.context.live.log, topic.configs).compacts
                if not is_same_batch(ours, theirs, compacts=compacts):
                    return topic, diverged(source_partition, theirs.base_offset)
        return None

    stop = await in_slices(difference)
    if stop is not None:
        await controller.stopper.stop([stop])
        raise _stopped(*stop)


def _last_batches(sealed: Sequence[Topic], led: Led, copying: Led) -> tuple[_Batches, _Batches]:
    """The last batches that no leader has compared, and as many of the others as fit into REREAD_BYTES."""
    unknown = {}
    known = {}
    left_bytes = REREAD_BYTES
    for source_partition, key in sliced(partition_keys(sealed).items()):
        final = led[key].final
        if final is None or not final.last_batch:
            continue
        last = read_header(final.last_batch)
        if is_stand_in(last):
            continue  # The link has written it, so the source does not have it.
        before = copying.get(key)
        is_known = before is not None and before.is_verified and before.high_watermark == led[key].high_watermark
        if not is_known:
            unknown[source_partition] = last
        elif last.batch_size <= left_bytes:
            known[source_partition] = last
            left_bytes -= last.batch_size
    return unknown, known


async def check_same_ends(
    controller: LinkController, cluster: SourceCluster, sealed: Sequence[Topic], led: Led
) -> None:
    """Each log here ends where the source's does, and has no open transaction."""
    keys = await in_slices(partition_keys, sealed)
    ends = await _source_ends(controller, cluster, sealed, keys)
    for source_partition, key in keys.items():
        if ends[key] != led[key].high_watermark:
            raise not_yet(f"the source still takes writes to topic {source_partition[0]!r}")
    for source_partition, key in keys.items():
        final = led[key].final
        if final is not None and final.open_transactions:
            stable = await controller.remote.source.offsets(cluster, [source_partition], LATEST, read_committed=True)
            if _number(stable[source_partition]) < ends[key]:
                raise not_yet(f"the source has an open transaction in {_name(source_partition)}")
            text = f"{_name(source_partition)} has a transaction whose marker the source removed before it was copied"
            raise ApiError(
                ErrorCode.POLICY_VIOLATION, f"{text}; delete the topic here to copy it again, or promote by force"
            )


async def read_groups(controller: LinkController, cluster: SourceCluster) -> Reading:
    """The offsets of all groups that the link's user may read. Those in the topics of `cluster` are decided."""
    if not controller.link.settings.groups:
        return Reading(groups={}, offsets={}, refusals={}, gaps=[])
    # Kafka before 2.8 creates this topic if it is asked for by name.
    wanted = [OFFSETS_TOPIC] if controller.topics.sees_offsets_topic else []
    before = await controller.remote.metadata(wanted) if wanted else cluster
    reading = await controller.groups.read(cluster, stable_in=cluster.topics)
    if reading.verdict.waits:
        raise not_yet(reading.verdict.waits[0])
    if wanted:
        # No broker lists a group while its coordinator is away or moves.
        is_led = has_all_coordinators(replace(before, brokers=cluster.brokers))
        if not is_led or (await controller.remote.metadata(wanted)).topics != before.topics:
            raise not_yet("a group coordinator of the source is not available")
    return reading


async def _source_ends(
    controller: LinkController,
    cluster: SourceCluster,
    topics: Sequence[Topic],
    keys: Mapping[TopicPartitionTuple, Key],
) -> dict[Key, int]:
    """The ends of all these partitions. The source must still have the same topics, with no further partition."""
    for topic in topics:
        why = why_not_continued(topic, cluster, {}, {})
        if why is not None:
            raise not_yet(f"topic {topic.name!r}: {why}")
        if len(cluster.topics[topic.name].leaders) > len(topic.partitions):
            raise not_yet(f"topic {topic.name!r} has more partitions at the source")
    ends = await controller.progress.read_source_ends(cluster, topics)
    for source_partition, key in keys.items():
        if key not in ends:
            controller.remote.prefer_another_broker()
            raise not_yet(
                str(
                    controller.progress.failures.get(
                        source_partition, f"the source does not tell the end of {_name(source_partition)}"
                    )
                )
            )
    return ends


def _number(found: int | ApiError) -> int:
    if isinstance(found, ApiError):
        raise not_yet(str(found))
    return found


def _name(source_partition: TopicPartitionTuple) -> str:
    return f"{source_partition[0]}-{source_partition[1]}"
