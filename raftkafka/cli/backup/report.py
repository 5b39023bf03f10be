"""What `rk backup` prints. The JSON has the fields of the responses (docs/reference/cli-json.md). Layer 5."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import asdict
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

from raftkafka.cli.output import counted, line, printable, table
from raftkafka.model.api import backup as api
from raftkafka.model.backup import RestoreReport, RestoreState
from raftkafka.model.disk_room import size_text
from raftkafka.model.risks import age_text, last_point_text

_NEWEST_SHOWN: Final = 10


def document(value: Any) -> dict[str, object]:
    """An unknown number is null, and a state is a word."""

    def plain(fields: list[tuple[str, Any]]) -> dict[str, object]:
        kept = [(name, it) for name, it in fields if not name.startswith("error_")]
        return {name: it.name.lower() if isinstance(it, Enum) else None if it == -1 else it for name, it in kept}

    return asdict(value, dict_factory=plain)


def _time(time_ms: int) -> str:
    return datetime.fromtimestamp(time_ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _age(time_ms: int) -> str:
    return age_text(max(0, round(time.time() * 1000) - time_ms))


def status(found: api.DescribeBackupResponse) -> Iterator[str]:
    every, kept = age_text(found.interval_ms), age_text(found.retention_ms)
    yield f"backup: on, to {found.url}, every {every}, kept for {kept}" if found.is_enabled else "backup: off"
    if found.is_enabled or found.age_ms >= 0:
        partial = f"; a partial one is {age_text(found.age_ms)} old" if found.age_ms != found.complete_age_ms else ""
        yield last_point_text(found) + partial
    if found.problem:
        yield f"problem: {found.problem}"
    if (last := found.restore) is not None:
        verb = {RestoreState.RUNNING: "restoring", RestoreState.DONE: "restored"}.get(last.state, "cancelled:")
        yield from restore(verb, last.topic, last.new_name, last.report, has_groups=last.state is RestoreState.DONE)
        if last.state is RestoreState.RUNNING:
            yield f"  {progress(last)}"
        if last.problem:
            yield f"  the restore {'cannot go on' if last.is_stuck else 'waits'}: {last.problem}"


def restore(verb: str, topic: str, new_name: str, it: RestoreReport, *, has_groups: bool = False) -> Iterator[str]:
    what = f"topic {topic}{'' if new_name in ('', topic) else f' as {new_name}'}" if topic else "everything"
    yield f"{verb} {what} from the point {_time(it.time_ms)} ({_age(it.time_ms)} ago) of cluster {it.cluster_id}"
    parts = [counted(it.topics, "topic"), counted(it.partitions, "partition"), size_text(it.size_bytes)]
    parts += [counted(it.groups, "group")] if has_groups else []
    yield "  " + ", ".join(parts if topic else [*parts, counted(it.users, "user"), counted(it.acls, "ACL")])
    yield from (f"  note: {each}" for each in it.notes)


def progress(it: api.DescribedRestore) -> str:
    copied, size = size_text(min(it.copied_bytes, it.report.size_bytes)), size_text(it.report.size_bytes)
    return f"{copied} of {size} copied, {it.finished_partitions} of {counted(it.report.partitions, 'partition')} done"


def show_points(backup: api.ListedBackup, *, shows_all: bool) -> None:
    """Beyond the newest points, each row is half as old again as the one before, counted from the newest."""
    size = "a damaged newest point" if backup.size_bytes < 0 else size_text(backup.size_bytes)
    name = backup.cluster_id + ("" if backup.prefix == backup.cluster_id else f" (prefix {backup.prefix})")
    line(
        printable(f"cluster {name}: {counted(backup.topics, 'topic')}, {size}, {counted(len(backup.points), 'point')}")
    )
    points, shown = backup.points[::-1], list[api.ListedPoint]()
    always = {*points[:_NEWEST_SHOWN], points[-1], next((each for each in points if each.is_complete), None)}
    for each in points:
        if (
            shows_all
            or each in always
            or (points[0].time_ms - each.time_ms) >= 1.5 * (points[0].time_ms - shown[-1].time_ms)
        ):
            shown.append(each)
    rows = [(_time(it.time_ms), _age(it.time_ms), "complete" if it.is_complete else "partial") for it in shown]
    table(("TIME", "AGE", "STATE"), rows)
    if hidden := len(points) - len(shown):
        line(f"and {counted(hidden, 'point')} between these; --all lists them")


def verified(found: api.VerifyBackupResponse) -> Iterator[str]:
    for each in found.damaged:
        yield f"damaged: {each.problem}"
        spared = "no complete point can do without it"
        if each.spared_ms >= 0:
            spared = f"the newest point that does not need it is {_time(each.spared_ms)}"
        yield f"  needed by {counted(each.points, 'point')}; {spared}"
    if unlisted := found.damaged_objects - len(found.damaged):
        yield f"and {counted(unlisted, 'other damaged object')}"
    damage = counted(found.damaged_objects, "damaged object") if found.damaged_objects else "no damage"
    size = size_text(found.checked_bytes)
    yield f"checked {counted(found.points, 'point')} of cluster {found.cluster_id}, {size}: {damage}"
    yield f"the newest complete point without damage: {'none' if found.sound_ms < 0 else _time(found.sound_ms)}"
