"""Recognizes the listed differences in share groups (KIP-932)."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model import dead_letters
from tests.histories.dice import TRANSACTIONAL_IDS
from tests.histories.difference import Difference
from tests.histories.steps.share_fetch import PLENTY
from tests.histories.workers import LIMIT_KEY

_NOT_HELD: Final = {"INVALID_RECORD_STATE", "INVALID_REQUEST", "UNKNOWN_TOPIC_OR_PARTITION"}
_NO_START: Final = ("OFFSET_NOT_AVAILABLE", "UNKNOWN_SERVER_ERROR")
_MORE_HEADERS: Final = {"size", dead_letters.OMITTED, dead_letters.TOPIC_ID}


def _shows_offsets(found: Difference) -> bool:
    return found.step.area == "shares" or found.step.api == "DeleteGroups"


def _is_offset(found: Difference) -> bool:
    return _shows_offsets(found) and found.field in ("start", "lag") and None not in (found.ours, found.kafkas)


def _both(found: Difference, field: str) -> tuple[Any, Any]:
    """Another field of the same partition."""
    key = f"{found.key.partition(' ')[0]} {field}"
    return found.our_answers[-1].get(key), found.kafkas_answers[-1].get(key)


def _config(found: Difference, key: str, default: str) -> str:
    steps = [step for step, _ in found.before if getattr(step, "share_configs", None)]
    lines = [line for step in steps if step.resources == [found.step.group] for line in step.share_configs]
    return dict(line.split("=") for line in lines).get(key, default)


def _has_succeeded(found: Difference, *apis: str) -> bool:
    return any(step.api in apis and answer.get("error") == "NONE" for step, answer in found.before)


def _may_have_markers(found: Difference) -> bool:
    return any(
        step.api == "WriteTxnMarkers"
        or (getattr(step, "producer", None) in TRANSACTIONAL_IDS and found.place in getattr(step, "places", ()))
        for step, _ in found.before
    )


def _reads_committed(found: Difference) -> bool:
    return _config(found, "share.isolation.level", "") == "read_committed"


def _log_start(found: Difference) -> int:
    steps = [answer for step, answer in found.before if step.api == "DeleteRecords" and step.place == found.place]
    return max((answer["start"] for answer in steps), default=0)


def _is_trimmed(found: Difference) -> bool:
    return _log_start(found) > 0


def _records(ranges: list[list[int]] | None) -> list[tuple[int, int]]:
    return [(offset, count) for first, last, count in ranges or () for offset in range(first, last + 1)]


def changes_holders(found: Difference) -> bool:
    return found.field in ("acquired", "ack_error")


def offsets_are_current(found: Difference) -> bool:
    """Kafka has stored nothing yet, or an older start offset. Its lag counts what the log lacks, and can be negative."""
    if (found.field, found.ours, found.kafkas) == ("ack_error", "INVALID_RECORD_STATE", "NONE"):
        ours, _ = _both(found, "start")
        return ours is not None and 0 <= ours < _log_start(found)
    if not _is_offset(found):
        return False
    if _both(found, "start")[1] == -1:
        return True
    if found.field == "start":
        is_held = _is_trimmed(found) and found.ours >= 0 and len(set(_both(found, "lag"))) == 1
        return found.ours > found.kafkas or is_held
    if found.ours == 0 > found.kafkas:
        return True
    return 0 <= found.ours < found.kafkas and (_is_trimmed(found) or _may_have_markers(found))


def start_is_kept(found: Difference) -> bool:
    """Kafka had not stored its start offset, and has applied `latest` again."""
    if found.field != "acquired" or _config(found, "share.auto.offset.reset", "latest") == "earliest":
        return False
    ours, kafkas = _records(found.ours), _records(found.kafkas)
    return bool(ours) and _both(found, "start")[1] == -1 and (not kafkas or ours[0] < kafkas[0])


def latest_is_stable(found: Difference) -> bool:
    """We deliver a transaction that was open when the group began."""
    if found.field != "acquired" or _config(found, "share.auto.offset.reset", "latest") != "latest":
        return False
    ours, kafkas = _records(found.ours), _records(found.kafkas)
    has_more = bool(ours) and ours[0] not in kafkas and ours[len(ours) - len(kafkas) :] == kafkas
    return has_more and _reads_committed(found) and _may_have_markers(found)


def group_knows_whole_topics(found: Difference) -> bool:
    if not _shows_offsets(found) or "/" not in found.key or found.field not in ("error", "start"):
        return False
    is_listed = _both(found, "start") in ((-1, None), (0, None))
    return is_listed and (
        found.step.api == "AlterShareGroupOffsets"
        or _has_succeeded(found, "CreatePartitions", "AlterShareGroupOffsets")
    )


def response_has_other_size(found: Difference) -> bool:
    """One response has the first records of the other, and a marker or a repeated delivery is the reason."""
    if found.field == "markers":
        return not found.ours
    if found.field not in ("acquired", "first_response"):
        return False
    is_limited = found.step.max_records < PLENTY
    if is_limited and not found.kafkas and _reads_committed(found) and _may_have_markers(found):
        return True  # aborted records have filled Kafka's responses
    if found.field == "acquired" and not (is_limited and all(_both(found, "first_response"))):
        return False
    shorter, longer = sorted((_records(found.ours), _records(found.kafkas)), key=len)
    if not shorter or longer[: len(shorter)] != shorter:
        return False
    most = max(count for _, count in _records(_both(found, "acquired")[1]) + longer)
    is_throttled = most > max(2, (int(_config(found, LIMIT_KEY, "5")) + 1) // 2)
    finishes_batch = not (found.step.mode and found.step.version >= 2) and len(shorter) >= found.step.max_records
    return is_throttled or (most > 1 and finishes_batch) or (is_limited and _may_have_markers(found))


def refusal_has_other_code(found: Difference) -> bool:
    if found.field == "ack_error":
        is_void = found.ours == "NOT_LEADER_OR_FOLLOWER" and _has_succeeded(found, "DeleteShareGroupOffsets")
        return (
            (is_void or found.ours in _NOT_HELD)
            and found.kafkas in _NOT_HELD
            and found.step.which
            not in (
                "backwards",
                "extra type",
                "no type",
            )
        )
    if (found.field, found.ours) == ("fetch_error", "NONE") and found.kafkas in _NO_START:
        return not _both(found, "acquired")[0] and _config(found, "share.auto.offset.reset", "").startswith(
            "by_duration"
        )
    if found.field != "fetch_error" or found.kafkas not in (
        "NONE",
        "UNKNOWN_SERVER_ERROR",
        "UNKNOWN_TOPIC_OR_PARTITION",
    ):
        return False
    if found.ours == "UNKNOWN_TOPIC_ID":
        return _has_succeeded(found, "DeleteTopics")
    return found.ours == "UNKNOWN_TOPIC_OR_PARTITION" and _both(found, "start") == (None, None)


def kafka_fails_inside(found: Difference) -> bool:
    """We refuse an acknowledgement, or find no record in an aborted transaction."""
    if found.step.api not in ("ShareFetch", "ShareAcknowledge"):
        return False
    if (found.ours, found.kafkas) != ("NONE", "UNKNOWN_SERVER_ERROR"):
        return False
    if found.key == "error":
        return any(key.endswith(" ack_error") and code in _NOT_HELD for key, code in found.our_answers[-1].items())
    is_reset = _has_succeeded(found, "AlterShareGroupOffsets")
    return found.field == "fetch_error" and _reads_committed(found) and is_reset and _may_have_markers(found)


def hidden_topic_has_no_id(found: Difference) -> bool:
    is_refused = set(_both(found, "reset_error")) == {"TOPIC_AUTHORIZATION_FAILED"}
    return found.field == "reset_id" and found.ours is None and is_refused


def letters_have_more_headers(found: Difference) -> bool:
    return found.key == "other_headers" and not found.kafkas and {*found.ours} <= _MORE_HEADERS
