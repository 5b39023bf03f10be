"""What `rk backup` prints. The JSON has the fields of the responses (docs/reference/cli-json.md)."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

from raftkafka.model.api import backup as api
from raftkafka.model.backup import RestoreReport, RestoreState
from raftkafka.model.disk_room import size_text
from raftkafka.model.risks import age_text, last_point_text
from raftkafka.operations.terminal.output import counted, line, printable, table

_NEWEST_SHOWN: Final = 10
"""So many of the newest restore points are always listed."""
_AGE_STEP: Final = 1.5
"""An older restore point is listed if it has this multiple of the age of the one listed before."""
_VERBS: Final = {RestoreState.RUNNING: "restoring", RestoreState.DONE: "restored", RestoreState.CANCELLED: "cancelled:"}


def document(value: Any) -> dict[str, object]:
    """A response, or a part of one, for JSON. It has no error fields, an unknown number is null, and a state is a word."""
    return asdict(value, dict_factory=_json_fields)


def _json_fields(fields: list[tuple[str, Any]]) -> dict[str, object]:
    return {name: _json_value(value) for name, value in fields if not name.startswith("error_")}


def _json_value(value: object) -> object:
    if isinstance(value, Enum):
        return value.name.lower()
    if value == -1:
        return None
    return value


def status(backup: api.DescribeBackupResponse) -> Iterator[str]:
    """The lines of `rk backup status`."""
    if backup.is_enabled:
        interval = age_text(backup.interval_ms)
        yield f"backup: on, to {backup.url}, every {interval}, kept for {age_text(backup.retention_ms)}"
    else:
        yield "backup: off"

    if backup.is_enabled or backup.age_ms >= 0:
        text = last_point_text(backup)
        if backup.age_ms != backup.complete_age_ms:
            text += f"; a partial one is {age_text(backup.age_ms)} old"
        yield text
    if backup.problem:
        yield f"problem: {backup.problem}"
    if backup.restore is not None:
        yield from _last_restore(backup.restore)


def saved(point: api.ListedPoint) -> str:
    """The line of `rk backup now`."""
    return f"saved the complete point {_time(point.time_ms)}"


def _last_restore(last: api.DescribedRestore) -> Iterator[str]:
    is_done = last.state is RestoreState.DONE
    yield from restore(_VERBS[last.state], last.topic, last.new_name, last.report, has_groups=is_done)
    if last.state is RestoreState.RUNNING:
        yield f"  {progress(last)}"
    if last.problem:
        verb = "cannot go on" if last.is_stuck else "waits"
        yield f"  the restore {verb}: {last.problem}"


def restore(verb: str, topic: str, new_name: str, report: RestoreReport, *, has_groups: bool = False) -> Iterator[str]:
    """The lines on a restore of `topic`, or of everything if that is empty. Only a finished restore knows its groups."""
    if not topic:
        what = "everything"
    elif new_name in ("", topic):
        what = f"topic {topic}"
    else:
        what = f"topic {topic} as {new_name}"
    when = f"{_time(report.time_ms)} ({_age(report.time_ms)} ago)"
    yield f"{verb} {what} from the point {when} of cluster {report.cluster_id}"

    contents = [counted(report.topics, "topic"), counted(report.partitions, "partition"), size_text(report.size_bytes)]
    if has_groups:
        contents.append(counted(report.groups, "group"))
    if not topic:
        contents += [counted(report.users, "user"), counted(report.acls, "ACL")]
    yield "  " + ", ".join(contents)
    for note in report.notes:
        yield f"  note: {note}"


def progress(running: api.DescribedRestore) -> str:
    """One line on how far a restore is."""
    plan = running.report
    copied = size_text(min(running.copied_bytes, plan.size_bytes))
    partitions = f"{running.finished_partitions} of {counted(plan.partitions, 'partition')}"
    return f"{copied} of {size_text(plan.size_bytes)} copied, {partitions} done"


def show_points(backup: api.ListedBackup, *, shows_all: bool) -> None:
    """Print one cluster's backup for `rk backup list`: a summary, and a table of its restore points."""
    name = backup.cluster_id
    if backup.prefix != backup.cluster_id:
        name += f" (prefix {backup.prefix})"
    size = "a damaged newest point" if backup.size_bytes < 0 else size_text(backup.size_bytes)
    summary = f"{counted(backup.topics, 'topic')}, {size}, {counted(len(backup.points), 'point')}"
    line(printable(f"cluster {name}: {summary}"))

    newest_first = backup.points[::-1]
    shown = newest_first if shows_all else _selection(newest_first)
    rows = [(_time(each.time_ms), _age(each.time_ms), "complete" if each.is_complete else "partial") for each in shown]
    table(("TIME", "AGE", "STATE"), rows)
    hidden = len(newest_first) - len(shown)
    if hidden:
        line(f"and {counted(hidden, 'point')} between these; --all lists them")


def _selection(newest_first: Sequence[api.ListedPoint]) -> Sequence[api.ListedPoint]:
    """The newest restore points, the newest complete one, the oldest, and ever fewer in between."""
    newest_complete = next((each for each in newest_first if each.is_complete), None)
    always = {*newest_first[:_NEWEST_SHOWN], newest_complete, newest_first[-1]}
    newest_ms = newest_first[0].time_ms
    shown = []
    last_age_ms = 0
    for point in newest_first:
        age_ms = newest_ms - point.time_ms
        if point in always or age_ms >= _AGE_STEP * last_age_ms:
            shown.append(point)
            last_age_ms = age_ms
    return shown


def verified(result: api.VerifyBackupResponse) -> Iterator[str]:
    """The lines of `rk backup verify`."""
    for damaged in result.damaged:
        yield f"damaged: {damaged.problem}"
        if damaged.spared_ms >= 0:
            spared = f"the newest point that does not need it is {_time(damaged.spared_ms)}"
        else:
            spared = "no complete point can do without it"
        yield f"  needed by {counted(damaged.points, 'point')}; {spared}"
    unlisted = result.damaged_objects - len(result.damaged)
    if unlisted:
        yield f"and {counted(unlisted, 'other damaged object')}"

    damage = counted(result.damaged_objects, "damaged object") if result.damaged_objects else "no damage"
    size = size_text(result.checked_bytes)
    yield f"checked {counted(result.points, 'point')} of cluster {result.cluster_id}, {size}: {damage}"
    sound = "none" if result.sound_ms < 0 else _time(result.sound_ms)
    yield f"the newest complete point without damage: {sound}"


def _time(time_ms: int) -> str:
    return datetime.fromtimestamp(time_ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _age(time_ms: int) -> str:
    return age_text(max(0, round(time.time() * 1000) - time_ms))
