"""All that a client or an operator can see of a run, as plain values that pass from one release's process to another's."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_OFFSET

_SHOWN_MAX: Final = 1_500


class Seen(NamedTuple):
    """A response, or the end of a connection."""

    at: float
    api: str
    in_session: bool
    head: str | bytes
    """All but `entries`."""
    entries: list[tuple[str, bool]]
    """Each with whether it only repeats the offsets that the client has. Those of a session have no order, and are sorted."""
    text: str
    """For a reader."""


@dataclass(kw_only=True)
class Transcript:
    seen: dict[str, list[Seen]]
    """By client."""
    totals: dict[str, dict[Any, Any]]
    """Metrics, audit lines and the checksums of the logs."""
    violations: list[str]
    abandoned: dict[str, int]
    """By API, the requests whose connections have ended before their responses."""
    told: list[tuple[float, str]]


def transcript_of(run: Any) -> Transcript:
    """`run` comes from the `play` of either release."""
    totals = {**run.totals, "errors": {(api, code.name): count for (api, code), count in run.totals["errors"].items()}}
    for name in ("logs", "bytes_out"):
        # The record of an offset has gained a field since 0.6.0. Scripts read the offsets back instead.
        totals[name] = {key: each for key, each in totals[name].items() if "__consumer_offsets" not in str(key)}
    seen = {name: list(_seen(events)) for name, events in run.events.items()}
    return Transcript(seen=seen, totals=totals, violations=run.violations, abandoned=run.abandoned, told=run.told)


def _seen(events: list[Any]) -> Iterator[Seen]:
    """A session's id is random, and a native response has two encodings. Other frames are compared as bytes."""
    known: dict[object, object] = {}
    for event in events:
        response = event.shown
        in_session = bool(getattr(response, "session_id", 0))
        if event.api == "Fetch" and hasattr(response, "partitions"):
            head = repr(replace(response, session_id=in_session, partitions=()))
            rows = [((each.topic_id, each.partition), _native_entry(each)) for each in response.partitions]
        elif in_session:
            head = repr((event.frame[4:8], response.throttle_time_ms, response.error_code))
            rows = [
                ((topic.topic, topic.topic_id, each.partition_index), each)
                for topic in response.responses
                for each in topic.partitions
            ]
        else:
            head, rows = event.frame, []
        entries = [(repr((key, entry)), _is_repeated(known, key, entry)) for key, entry in rows]
        yield Seen(event.at, event.api, in_session, head, sorted(entries) if in_session else entries, _text(event))


def _is_repeated(known: dict[object, object], key: object, entry: Any) -> bool:
    before, known[key] = known.get(key), (entry.high_watermark, entry.last_stable_offset, entry.log_start_offset)
    return before == known[key] and not entry.records and not entry.error_code


def _native_entry(entry: Any) -> Any:
    if entry.error_code is ErrorCode.UNKNOWN_TOPIC_ID:
        # The replica of a deleted topic may have left between the wake-up of a fetch and its response.
        entry = replace(entry, log_start_offset=NO_OFFSET)
    return replace(entry, records=bytes(entry.records))


def _text(event: Any) -> str:
    text = re.sub(r"records=(bytearray\()?b(['\"]).{9,}?(?<!\\)\2", "records=...", repr(event.shown))
    text = re.sub(r"<memory at \w+>", "...", text)
    text = re.sub(r"\w+=(-1|None|\(\)|\[\]|''),? ?|version=\d+, ", "", text)
    return f"{len(event.frame)} bytes: {text[:_SHOWN_MAX]}"
