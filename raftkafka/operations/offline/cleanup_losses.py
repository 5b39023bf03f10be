"""Finds the cleanup settings of a topic here that would delete records of a Kafka log after its adoption.

Reads only. A partition directory does not contain its topic's configs, so the policy in Kafka is inferred from
what its cleaner has done. A compacted topic with only an active segment looks like any other topic with keys.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final

from raftkafka.metadata.image import ALL_BROKERS, Image, Topic
from raftkafka.model.copied_records import expires_soon
from raftkafka.model.errors import ApiError, CorruptionError, StartupError
from raftkafka.model.escaping import shell_command
from raftkafka.model.frozen import frozen
from raftkafka.model.topics import INTERNAL_TOPICS
from raftkafka.operations.offline.kafka_batches import Found, batches
from raftkafka.operations.offline.kafka_files import KafkaLog
from raftkafka.record.iterate import decode_pairs
from raftkafka.settings.dynamic import overlaid
from raftkafka.settings.values import Settings
from raftkafka.storage.config import LogConfig, log_config

KEYS_MAX: Final = 1_000_000
"""The keys of at most this many records of a log are compared, by hashes in memory."""
_UNITS: Final = (("days", 86_400_000), ("hours", 3_600_000), ("minutes", 60_000), ("seconds", 1_000))


@frozen
class _Loss:
    """The config `key` has `value` here, which has the `effect`. The config in `remedy` keeps the records."""

    key: str
    value: str | int
    effect: str
    remedy: str


def config_here(settings: Settings, image: Image, topic: Topic) -> LogConfig:
    """The configuration that the node will apply: the topic's, then its own dynamic one, the cluster's, and its file."""
    dynamic = {**image.broker_configs.get(ALL_BROKERS, {}), **image.broker_configs.get(settings.node_id, {})}
    return log_config(overlaid(settings, dynamic).log, topic.configs)


def refusal(topic: Topic, logs: Sequence[KafkaLog], config: LogConfig, *, now_ms: int) -> str | None:
    """Say in one line what `config` would delete from the topic's `logs`, and how to keep it. None if nothing is lost.

    A record is lost if it is deleted as soon as the node runs, or later by a policy that Kafka does not have.
    """
    found = _losses(logs, config, now_ms) if topic.name not in INTERNAL_TOPICS else []
    told = [next(each for each in found if each.key == key) for key in sorted({each.key for each in found})]
    if not told:
        return None
    effects = [
        f"{each.key}={each.value}{'' if each.key in topic.configs else ' (the default here)'} {each.effect}"
        for each in told
    ]
    remedy = " ".join(dict.fromkeys([word for each in told for word in each.remedy.split()]))
    return (
        f"topic {topic.name}: {', and '.join(effects)}. Nothing was imported. Start the node, give the topic the cleanup "
        f"settings that it has in Kafka or run `{shell_command('rk config set', topic=topic.name)} {remedy}`, and try again; or pass "
        "--accept-deletion"
    )


def _losses(logs: Sequence[KafkaLog], config: LogConfig, now_ms: int) -> list[_Loss]:
    has_retention = config.deletes and (config.retention_ms >= 0 or config.retention_bytes >= 0)
    if not (has_retention or config.compacts):
        return []
    filled = [(log, oldest) for log in logs if (oldest := _oldest_segment(log)) is not None]
    expiries = [each for log, oldest in filled if has_retention for each in _expiries(log, oldest, config, now_ms)]
    # One cleaned partition proves the policy of the topic.
    cleaned = next((log for log, oldest in filled if log.was_cleaned or oldest.has_gaps), None)
    if cleaned is None:
        removed = (_compacted_away(log, config, now_ms) for log, _ in filled if config.compacts)
        return expiries + list(islice(filter(None, removed), 1))
    if config.compacts and not expiries:
        return []
    effect = f"lets retention delete the latest values of keys in {cleaned.name}, which Kafka has compacted"
    return [_of_policy(config, effect, "cleanup.policy=compact")]


def _of_policy(config: LogConfig, effect: str, remedy: str) -> _Loss:
    return _Loss(key="cleanup.policy", value=config.cleanup_policy, effect=effect, remedy=remedy)


@frozen
class _Segment:
    """`place` is the index of a segment in its log. `has_gaps`: a cleaner has removed records in it or before it."""

    place: int
    newest_ms: int
    has_gaps: bool


def _oldest_segment(log: KafkaLog) -> _Segment | None:
    """The first segment with records that consumers see. Retention and compaction both begin there."""
    place, newest_ms, has_gaps, end = None, -1, False, 0
    for found in _sound_batches(log):
        header = found.header
        if place is not None and found.segment != place:
            break
        # A gap between two segments proves nothing, because a segment may be lost.
        expected = max(end, log.segments[found.segment].base_offset)
        has_gaps = has_gaps or header.base_offset > expected or header.records_count <= header.last_offset_delta
        end = header.next_offset
        if place is None and _is_visible(log, found):
            place = found.segment
        if place is not None:
            newest_ms = max(newest_ms, header.max_timestamp)
    return None if place is None else _Segment(place=place, newest_ms=newest_ms, has_gaps=has_gaps)


def _sound_batches(log: KafkaLog) -> Iterator[Found]:
    """The batches before any damage. The adoption of the log reports the damage."""
    with suppress(StartupError):
        yield from batches(log.segments)


def _is_visible(log: KafkaLog, found: Found) -> bool:
    header = found.header
    return header.records_count > 0 and not header.is_control and header.next_offset > log.log_start_offset


def _expiries(log: KafkaLog, oldest: _Segment, config: LogConfig, now_ms: int) -> Iterator[_Loss]:
    """Applies the rules of `storage.cleanup.retention`. A segment without timestamps is as old as its copy."""
    if oldest.newest_ms >= 0 and expires_soon(age_ms := now_ms - oldest.newest_ms, config.retention_ms):
        when = "at once" if age_ms > config.retention_ms else "within an hour"
        effect = f"would delete records of {log.name} {when}, beginning with a segment that is {_span(age_ms)} old"
        yield _Loss(key="retention.ms", value=config.retention_ms, effect=effect, remedy="retention.ms=-1")
    sizes = [os.path.getsize(each.path) for each in log.segments[oldest.place :]]
    if 0 <= config.retention_bytes <= sum(sizes[1:]):
        effect = f"would delete records of {log.name} at once, because it has {sum(sizes)} bytes"
        yield _Loss(key="retention.bytes", value=config.retention_bytes, effect=effect, remedy="retention.bytes=-1")


def _span(span_ms: int) -> str:
    return next((f"{span_ms // ms} {unit}" for unit, ms in _UNITS if span_ms >= 2 * ms), f"{span_ms} ms")


def _compacted_away(log: KafkaLog, config: LogConfig, now_ms: int) -> _Loss | None:
    """Looks for proof that the topic is not compacted in Kafka, in a log that its cleaner has never touched.

    A compacted topic refuses records without a key. Its cleaner also takes a new log within seconds of its first roll.
    """
    seen: set[int] = set()
    for found, offset, key in islice(_keys(log), KEYS_MAX):
        if key is None:
            what = f"records without a key, such as offset {offset} of {log.name}"
        elif hash(key) in seen and _is_cleanable(log, found, config, now_ms):
            what = f"the earlier values of each key in {log.name}, which Kafka has not compacted"
        else:
            seen.add(hash(key))
            continue
        return _of_policy(config, f"would delete {what}", "cleanup.policy=delete retention.ms=-1")
    return None


def _is_cleanable(log: KafkaLog, found: Found, config: LogConfig, now_ms: int) -> bool:
    """Whether Kafka's cleaner would have reached this batch, if the topic had `config` there."""
    is_closed = log.segments[found.segment].next_base is not None
    lag_ms = config.min_compaction_lag_ms
    return is_closed and not (lag_ms and found.header.max_timestamp > now_ms - lag_ms)


def _keys(log: KafkaLog) -> Iterator[tuple[Found, int, bytes | None]]:
    """The batch, offset and key of each record that consumers see."""
    for found in _sound_batches(log):
        if not _is_visible(log, found):
            continue
        try:
            pairs = decode_pairs(found.content, check_crc=False)
        except ApiError, CorruptionError:
            continue  # compaction keeps a batch that it cannot read
        yield from ((found, offset, key) for offset, key, _ in pairs if offset >= log.log_start_offset)
