"""Schedules and their next records as tables and as JSON. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from raftkafka.client.admin.leaderless import named
from raftkafka.client.admin.partition_history import at
from raftkafka.client.admin.schedule_reports import ScheduleReport
from raftkafka.client.admin.waiting_records import NextRecord
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.risks import age_text
from raftkafka.record.iterate import Record

HEAD: Final = ("SCHEDULE", "TARGET", "WAITING", "NEXT", "LATE", "OBSTACLE")
RECORD_HEAD: Final = ("SCHEDULE", "PARTITION", "OFFSET", "DUE", "KEY", "VALUE")
PREVIEW_BYTES: Final = 200
CELL_CHARS: Final = 60


class Preview(NamedTuple):
    """The starts of a record's key and value as text, and their whole sizes in bytes. None stands for a null."""

    key: str | None
    key_size: int | None
    value: str | None
    value_size: int | None


def preview(record: Record) -> Preview:
    return Preview(*_start(record.key), *_start(record.value))


def row(found: ScheduleReport) -> tuple[object, ...]:
    due_ms = found.next_due_ms
    return (
        found.topic,
        found.target or "?",
        f"{found.waiting}+" if found.unanswered else found.waiting,
        "-" if due_ms is None else at(due_ms),
        age_text(found.late_ms) if found.late_ms else "-",
        found.obstacle or next(iter(found.unanswered.values()), "-"),
    )


def document(found: ScheduleReport) -> dict[str, Any]:
    return {
        "topic": found.topic,
        "target": found.target,
        "waiting": found.waiting,
        "next_due": found.next_due_ms,
        "late_ms": found.late_ms,
        "obstacle": found.obstacle,
        "unanswered": [{"partition": place.partition, "reason": why} for place, why in found.unanswered.items()],
    }


def record_row(record: NextRecord, shown: Preview | None) -> tuple[object, ...]:
    """The row marks a record that the target refuses.

    Its key and value are `?` if the user may not read the record, or if the log no longer has it.
    """
    parts = ("?", "?") if shown is None else (_cell(shown.key), _cell(shown.value))
    due = at(record.due_ms) if record.refusal is None else f"{at(record.due_ms)} (refused)"
    return (*record.place, record.offset, due, *parts)


def record_document(record: NextRecord, shown: Preview | None) -> dict[str, Any]:
    return {
        **record.place._asdict(),
        "offset": record.offset,
        "due": record.due_ms,
        "refusal": record.refusal,
        # The preview is null if the user lacks READ.
        "preview": None if shown is None else shown._asdict(),
    }


def check_complete(reports: Iterable[ScheduleReport]) -> None:
    """Raises ApiError if a partition is missing from the figures."""
    if names := named([place for each in reports for place in each.unanswered]):
        raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"the result is incomplete: no leader has answered for {names}")


def _start(content: bytes | None) -> tuple[str | None, int | None]:
    if content is None:
        return None, None
    return content[:PREVIEW_BYTES].decode(errors="backslashreplace"), len(content)


def _cell(text: str | None) -> str:
    if text is None:
        return "-"
    return text if len(text) <= CELL_CHARS else f"{text[: CELL_CHARS - 3]}..."
