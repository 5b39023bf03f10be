"""`rk group dead-letters`: list a share group's dead letters, with their errors."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import click

from raftkafka.cli.admin import ask
from raftkafka.cli.options import cluster_options
from raftkafka.operations.terminal.output import as_json, line, say, table

if TYPE_CHECKING:
    from raftkafka.client.admin.dead_letters import DeadLetter

_COLUMNS: Final = ("TOPIC", "PARTITION", "OFFSET", "DELIVERIES")


@click.command("dead-letters")
@click.argument("name", metavar="GROUP")
@click.option("--from", "topic", metavar="TOPIC", help="The dead-letter topic.  [default: the group's]")
@click.option(
    "--limit", metavar="N", type=click.IntRange(min=1), default=100, show_default=True, help="List at most N letters."
)
@cluster_options
def dead_letters(name: str, topic: str | None, limit: int, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """List a share group's dead letters and their errors.

    Shows the letters that no redrive has sent back, the oldest of each partition first. TOPIC, PARTITION and OFFSET are
    those of the failed record.

    It needs READ on the dead-letter topic, DESCRIBE on the group GROUP.redrive and, without --from, DESCRIBE_CONFIGS
    on the group.
    """
    found = ask(bootstrap_server, timeout_ms, lambda admin: admin.list_dead_letters(name, topic=topic, limit=limit + 1))
    letters, is_truncated = found[:limit], len(found) > limit
    if json:
        as_json({"group": name, "letters": [_document(each) for each in letters], "truncated": is_truncated})
    elif any(jobs := [_job(each) for each in letters]):
        rows = [[*row[:-1], job or "-", row[-1]] for row, job in zip(map(_row, letters), jobs, strict=True)]
        table((*_COLUMNS, "JOB", "ERROR"), rows)
    elif letters:
        table((*_COLUMNS, "ERROR"), map(_row, letters))
    else:
        line(f"No dead letters of group {name} wait.")
    if is_truncated:
        say("more letters wait: raise --limit to see them")


def _job(letter: DeadLetter) -> str | None:
    """The id and the task, if the letter is that of a task's job."""
    from raftkafka.client.jobs.calls import call_in
    from raftkafka.client.share.errors import RejectRecord

    try:
        return str(call_in(letter.value)).removeprefix("job ")
    except RejectRecord:
        return None


def _row(letter: DeadLetter) -> list[object]:
    cells = (
        *(letter.source or (None, None)),
        letter.source_offset,
        letter.delivery_count,
        letter.error or letter.cause,
    )
    return ["-" if each is None else each for each in cells]


def _document(letter: DeadLetter) -> dict[str, Any]:
    return {
        "partition": letter.partition.partition,
        "offset": letter.offset,
        "timestamp_ms": letter.timestamp_ms,
        "source_topic": None if letter.source is None else letter.source.topic,
        "source_partition": None if letter.source is None else letter.source.partition,
        "source_offset": letter.source_offset,
        "delivery_count": letter.delivery_count,
        "job": _job(letter),
        "cause": letter.cause,
        "error_type": letter.error_type,
        "error_text": letter.error_text,
    }
