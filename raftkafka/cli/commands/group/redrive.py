"""`rk group redrive`: send a share group's dead letters back."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from raftkafka.cli.admin import client_of
from raftkafka.cli.options import cluster_options
from raftkafka.operations.terminal.output import as_json, line, say, table

if TYPE_CHECKING:
    from raftkafka.client.admin.redrive import Redriven


@click.command()
@click.argument("name", metavar="GROUP")
@click.option("--from", "topic", metavar="TOPIC", help="The dead-letter topic.  [default: the group's]")
@click.option("--dry-run", is_flag=True, help="Only show what would be sent.")
@cluster_options
def redrive(name: str, topic: str | None, dry_run: bool, bootstrap_server: str, timeout_ms: int, json: bool) -> int:
    """Send a share group's dead letters back.

    Produces each failed record to the group's retry topic, so that no other group gets it. Continues where the last
    run ended. Names each letter that cannot be sent back, and then exits with 1. While another run is sending, it waits
    for up to --timeout-ms, and then fails.

    A run stops at the letters that were the last when it began. After a crash, a pause or a failed write, the next run
    may repeat up to 200 records. A letter that cannot be sent back stays in its topic, and is not tried again. The
    share group GROUP.redrive stores the progress: reset its offsets to send letters again.

    \b
    It needs these permissions:
    GROUP                       DESCRIBE_CONFIGS, unless you pass --from
    GROUP.redrive               READ
    the dead-letter topic       READ
    the topics of the records   DESCRIBE, and READ for letters without a copy
    their retry topics          WRITE, and CREATE if one is missing
    __retry.GROUP.__sent-alone  READ, once the console has sent back a single letter

    A letter's headers choose what is read and written, so give no application WRITE on a dead-letter topic.
    """
    from raftkafka.operations.terminal.session import run, told_when_slow

    async def send() -> Redriven:
        servers, admin = client_of(bootstrap_server, timeout_ms)
        async with admin:
            with told_when_slow(servers, timeout_ms):  # the run itself may take any time
                await admin.known_topics([])
            return await admin.redrive_dead_letters(
                name, topic=topic, dry_run=dry_run, on_skipped=lambda skipped: say(str(skipped))
            )

    done = run(send())
    if json:
        as_json(_document(name, done, dry_run=dry_run))
    elif done.sent:
        rows = [(name, each.topic, each.partition, count) for each, count in done.sent.items()]
        table(("GROUP", "TOPIC", "PARTITION", "WOULD-SEND" if dry_run else "SENT"), rows)
    elif not done.skipped_count:
        line(f"No dead letters of group {name} wait in {done.topic}.")
    if done.skipped_count:
        say(f"letters that cannot be sent back: {done.skipped_count}; they stay in {done.topic}")
    if done.retry_topics and not dry_run:
        say(f"the records are in {', '.join(done.retry_topics)}, to which Kafka's clients must subscribe")
    if dry_run:
        say("nothing was sent: this is a dry run")
    return 1 if done.skipped_count else 0


def _document(name: str, done: Redriven, *, dry_run: bool) -> dict[str, Any]:
    return {
        "group": name,
        "dead_letter_topic": done.topic,
        "executed": not dry_run,
        "sent": [
            {"topic": each.topic, "partition": each.partition, "records": count} for each, count in done.sent.items()
        ],
        "repeated": done.repeated,
        "retry_topics": list(done.retry_topics),
        "skipped_count": done.skipped_count,
        "skipped": [
            {"partition": each.partition.partition, "offset": each.offset, "reason": each.reason}
            for each in done.skipped
        ],
    }
