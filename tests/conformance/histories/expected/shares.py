"""The listed differences in share groups (KIP-932)."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from raftkafka.model import dead_letters
from tests.conformance.histories.client import Answer, about
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected.deliveries import at_fetch, deliveries
from tests.conformance.histories.expected.logs import topic_of
from tests.conformance.histories.expected.predicting import Predictions, predicts
from tests.conformance.histories.expected.queue import Queue, records
from tests.conformance.histories.expected.queues import Queues
from tests.conformance.histories.steps.share_acknowledge import FOREIGN_TYPES
from tests.conformance.histories.steps.share_configs import LOCK_MS

_SESSIONS: Final = ("ShareFetch", "ShareAcknowledge")
_WITH_OFFSETS: Final = (
    *(*_SESSIONS, "ShareGroupHeartbeat", "DeleteGroups"),
    *("DescribeShareGroupOffsets", "AlterShareGroupOffsets", "DeleteShareGroupOffsets"),
)
_NOT_HELD: Final = ("INVALID_RECORD_STATE", "INVALID_REQUEST", "UNKNOWN_TOPIC_OR_PARTITION")


def changes_holders(found: Difference) -> bool:
    return found.field in ("acquired", "ack_error")


def _before(found: Difference) -> Queues:
    return Queues(found.step.group, found.our_past)


def _after(found: Difference) -> Queues:
    return Queues(found.step.group, [*found.our_past, (found.step, found.our_answer)])


def _progress(found: Difference, queues: Queues) -> Iterator[Answer]:
    queue = queues.get(found.place)
    has_lag = found.step.api != "DescribeShareGroupOffsets" or found.step.version > 0
    for start, lag in queue.progress() if queue else [(-1, -1)]:
        yield {"start": start, "lag": lag if has_lag else None}


@predicts(*_WITH_OFFSETS)
def offsets_are_current(found: Difference) -> Predictions:
    """Kafka's figures depend on when it has last stored its state, so they play no part."""
    if found.field in ("start", "lag") and found.kafkas is not None:
        yield from (about(found.place, each) for each in _progress(found, _after(found)))
    yield from _ignored_by_kafka(found, lambda _, queue: range(queue.log.start))


def _ignored_by_kafka(found: Difference, below_its_start: Callable[[Queues, Queue], range]) -> Predictions:
    """Both brokers ignore the acknowledgement of an offset below their start, and Kafka's start is higher."""
    if (found.field, found.kafkas) == ("ack_error", "NONE") and (queue := (queues := _before(found)).get(found.place)):
        offsets = queues.acknowledged(found.step, found.place).keys() - queue.held_by(found.step.member)
        if any(at >= min(queue.starts()) and at in below_its_start(queues, queue) for at in offsets):
            yield from ({found.key: code} for code in _refusals(found, queues, found.place))


@predicts(*_WITH_OFFSETS)
def group_knows_whole_topics(found: Difference) -> Predictions:
    """Kafka lists other partitions of the topic."""
    topic, kafkas = topic_of(found.place), found.kafkas_answer
    is_listed = any(topic_of(key) == topic and key.endswith(" start") for key in kafkas)
    is_whole = found.step.api != "DescribeShareGroupOffsets" or found.step.places is None
    if (
        is_listed
        and is_whole
        and f"{found.place} error" not in kafkas
        and found.place in (queues := _after(found)).logs
    ):
        listed = {}
        for place in queues.logs.places(topic):
            listed |= about(place, {"error": "NONE", "id": queues.logs.labeled(topic)})
        yield from (listed | about(found.place, each) for each in _progress(found, queues))


def _missed_by_kafka(found: Difference, queues: Queues) -> list[int]:
    """The available offsets below the first one that Kafka delivers."""
    kafkas = records(found.kafkas_answer.get(f"{found.subject} acquired"))
    available = queues.opened(found.place).available(committed=queues.committed)
    is_served = found.kafkas_answer.get(f"{found.subject} fetch_error") == "NONE"
    return [at for at, _ in available if is_served and (not kafkas or at < kafkas[0][0])]


@predicts(*_SESSIONS)
def late_topic_is_read_whole(found: Difference) -> Predictions:
    """Kafka has applied the reset at the first fetch."""
    yield from _ignored_by_kafka(
        found, lambda group, queue: range(queue.log.end if queue.is_awaited and group.reset == "latest" else 0)
    )
    queues = at_fetch(found)
    if queues is None or queues.reset == "earliest":
        return
    if queues.opened(found.place).is_awaited and _missed_by_kafka(found, queues):
        yield from deliveries(found, queues)


@predicts(*_SESSIONS)
def start_is_kept(found: Difference) -> Predictions:
    """Kafka had not stored its start offset, and has applied the reset again."""
    if found.kafkas_answer.get(f"{found.place} start") != -1:
        return
    yield from _ignored_by_kafka(
        found, lambda group, queue: range(queue.passed_over.stop, queue.log.end if group.reset == "latest" else 0)
    )
    if (queues := at_fetch(found)) is None or queues.reset == "earliest" or found.place not in queues:
        return
    missed = set(_missed_by_kafka(found, queues)) - set(queues[found.place].passed_over)
    if missed:
        yield from deliveries(found, queues)


@predicts(*_SESSIONS)
def latest_is_stable(found: Difference) -> Predictions:
    yield from _ignored_by_kafka(found, lambda _, queue: queue.passed_over)
    if (queues := at_fetch(found)) is not None:
        missed = set(_missed_by_kafka(found, queues))
        if missed and missed <= set(queues[found.place].passed_over):
            yield from deliveries(found, queues)


def _refusals(found: Difference, queues: Queues, place: str) -> list[str]:
    """The codes for an acknowledgement of records that the member does not hold."""
    step, queue = found.step, queues.get(place)
    is_unannounced = "renew" in step.types and not step.renews
    offsets = queues.acknowledged(step, place)
    if step.which in ("backwards", "extra type", "no type") or FOREIGN_TYPES.keys() & offsets.values():
        return ["INVALID_REQUEST"]
    if is_unannounced and "renew" in offsets.values():
        return ["INVALID_REQUEST"]
    if place in queues.voided:  # the leader may still have the state from before the deletion
        return [*_NOT_HELD, "NOT_LEADER_OR_FOLLOWER"]
    unloaded = [] if place in queues.loaded else ["UNKNOWN_TOPIC_OR_PARTITION"]
    if queue is None or (unloaded and place not in queues.watched):
        return unloaded or ["INVALID_RECORD_STATE"]
    last = max(offsets, default=-1)
    is_overlap = step.which == "twice" and len(offsets) > 1
    return unloaded + [
        "INVALID_REQUEST" if is_overlap or start < reached <= last else "INVALID_RECORD_STATE"
        for start in queue.starts()
        for reached in queue.reaches()
    ]


def _fetch_refusals(queues: Queues, labeled: str) -> list[str]:
    """The code for a deleted topic depends on whether the session is older than the deletion."""
    if not queues.logs.has_topic(labeled):
        return ["UNKNOWN_TOPIC_ID", "UNKNOWN_TOPIC_OR_PARTITION"]
    return [] if queues.logs.exists(labeled) and topic_of(labeled) in queues.topics else ["UNKNOWN_TOPIC_OR_PARTITION"]


@predicts(*_SESSIONS)
def refusal_has_other_code(found: Difference) -> Predictions:
    if found.field == "ack_error" and found.kafkas in _NOT_HELD:
        queues = _before(found)
        queues.notice_topics()
        codes, queue = _refusals(found, queues, found.place), queues.get(found.place)
        if found.kafkas == "UNKNOWN_TOPIC_OR_PARTITION" and queue and set(codes) == {"INVALID_RECORD_STATE"}:
            offsets = queues.acknowledged(found.step, found.place)
            if offsets and max(offsets) < min(queue.starts()):
                codes = ["NONE"]  # Kafka ignores such offsets too, while it has the partition in memory
        yield from ({found.key: code} for code in codes)
    elif found.field == "fetch_error":
        queues = _after(found)
        if codes := _fetch_refusals(queues, found.subject):
            if found.kafkas in ("NONE", "UNKNOWN_SERVER_ERROR"):
                yield from (about(found.subject, {"fetch_error": code, "acquired": []}) for code in codes)
        elif found.kafkas in ("OFFSET_NOT_AVAILABLE", "UNKNOWN_SERVER_ERROR") and queues.reset == "by_duration":
            yield about(found.subject, {"fetch_error": "NONE", "acquired": []})


@predicts(*_SESSIONS)
def kafka_fails_inside(found: Difference) -> Predictions:
    """Kafka fails the request if we refuse an acknowledgement, and all partitions if one starts in an aborted batch."""
    if found.kafkas_answer.get("error") == "UNKNOWN_SERVER_ERROR":
        yield from _beside_refusal(found)
    elif found.kafkas_answer.get(f"{found.subject} fetch_error") == "UNKNOWN_SERVER_ERROR":
        queues = at_fetch(found)
        failed = [key.partition(" ")[0] for key, code in found.kafkas_answer.items() if code == "UNKNOWN_SERVER_ERROR"]
        read = [
            queues.opened(each.replace("'", "")) for each in failed if queues is not None and queues.logs.exists(each)
        ]
        if any(each.begins_in_aborted_batch for each in read) and queues.committed:
            yield from deliveries(found, queues)


def _beside_refusal(found: Difference) -> Predictions:
    step, before = found.step, _before(found)
    places = [place for place in before.logs if before.acknowledged(step, place)]
    head = {"error": "NONE", "lock_ms": LOCK_MS if step.api == "ShareFetch" or step.version >= 2 else 0}
    for place in places:
        key, codes = f"{before.logs.labeled(place)} ack_error", _refusals(found, before, place)
        head[key] = found.our_answer[key] if found.our_answer.get(key) in codes else codes[0]
    if not places or not (step.which[0].isdigit() or step.which == "beyond"):
        return
    yield head
    if step.api == "ShareFetch" and (queues := at_fetch(found)) is not None:
        yield from deliveries(found, queues)
    elif step.api == "ShareFetch":
        for code in _fetch_refusals(_after(found), found.subject):
            yield about(found.subject, {"fetch_error": code, "acquired": [], "markers": []})


@predicts("AlterShareGroupOffsets")
def hidden_topic_has_no_id(found: Difference) -> Predictions:
    if found.kafkas_answer.get(f"{found.place} reset_error") == "TOPIC_AUTHORIZATION_FAILED":
        yield {f"{found.place} reset_id": None}


@predicts("DeleteShareGroupOffsets")
def every_deleted_topic_has_a_row(found: Difference) -> Predictions:
    is_omitted = found.kafkas_answer.get("error") == "NONE" and f"{found.subject} error" not in found.kafkas_answer
    if is_omitted and found.subject in found.step.topics and not _before(found).topics:
        yield about(found.subject, {"error": "UNKNOWN_TOPIC_OR_PARTITION", "id": None})


@predicts(*_WITH_OFFSETS)
def letters_have_more_headers(found: Difference) -> Predictions:
    """Every record of a history has the header `size`."""
    if found.key == "other_headers" and found.kafkas == [] and found.kafkas_answer["letters"]:
        copies = _before(found).configs.get("errors.deadletterqueue.copy.record.enable") == "true"
        yield {found.key: sorted(["size", dead_letters.TOPIC_ID, *([] if copies else [dead_letters.OMITTED])])}
