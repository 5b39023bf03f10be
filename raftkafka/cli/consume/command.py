"""`rk consume`: records of a topic, as lines. Layer 5."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from raftkafka.cli.options import CONNECT_TIMEOUT_MS_MAX, bootstrap_option, json_option, timeout_option


@click.command()
@click.argument("topic")
@click.option("--from-beginning", is_flag=True, help="Start at the earliest available record.")
@click.option("--offset", metavar="N", type=click.IntRange(min=0), help="Start at this offset; needs --partition.")
@click.option(
    "--timestamp", metavar="N", type=click.IntRange(min=0), help="Start at this time, in milliseconds since the epoch."
)
@click.option("--partition", metavar="N", type=click.IntRange(min=0), help="Only this partition; default: all.")
@click.option("--group", metavar="GROUP", help="Join this consumer group and resume from its committed offsets.")
@click.option("--max-messages", metavar="N", type=click.IntRange(min=1), help="Exit after this many records.")
@click.option("--until-end", is_flag=True, help="Exit at the end offsets that the topic had when the command started.")
@click.option(
    "--isolation-level",
    type=click.Choice(("read_uncommitted", "read_committed")),
    default="read_uncommitted",
    show_default=True,
    help="Whether to print records of transactions that are open or aborted.",
)
@click.option(
    "--format",
    type=click.Choice(("value", "offset", "json")),
    default="value",
    show_default=True,
    help="Print each record as its value, as tab-separated partition, offset and value, or as JSON.",
)
@click.option(
    "--template",
    metavar="TEXT",
    help="In place of --format: TEXT for each record, with {topic}, {partition}, {offset}, {timestamp}, {time}, {key}, {value} "
    "and {headers} filled in; \\n is a line feed.",
)
@click.option("--output", type=click.Path(path_type=Path), help="Write to this file instead of stdout.")
@bootstrap_option
@timeout_option
@json_option
def consume(
    topic: str,
    from_beginning: bool,
    offset: int | None,
    timestamp: int | None,
    partition: int | None,
    group: str | None,
    max_messages: int | None,
    until_end: bool,
    isolation_level: str,
    format: str,
    template: str | None,
    output: Path | None,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
) -> int:
    """Print the records of a topic as they arrive, until Ctrl-C.

    By default, only new records are printed. With --group, reading resumes at the committed offsets, and
    --from-beginning applies only where there are none. Offsets of printed records are committed every 5 s and on exit.
    """
    if sum((from_beginning, offset is not None, timestamp is not None)) > 1:
        raise click.BadParameter("choose one of --from-beginning, --offset and --timestamp", param_hint="--offset")
    if offset is not None and partition is None:
        raise click.BadParameter("an offset needs --partition", param_hint="--partition")
    if group is not None and (offset is not None or timestamp is not None or partition is not None or until_end):
        raise click.BadParameter(
            "the group chooses partitions and offsets; see `rk group reset-offsets`", param_hint="--group"
        )
    from raftkafka.cli.consume import formats
    from raftkafka.cli.consume.group import GroupReading
    from raftkafka.cli.consume.partitions import Reading
    from raftkafka.cli.security import client_options
    from raftkafka.cli.session import run
    from raftkafka.client.consumer.consumer import Consumer

    try:
        filled = None if template is None else formats.template(template)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--template") from None
    consumer = Consumer(
        bootstrap_server,
        client_id="rk-consume",
        # An explicit offset that is out of range must fail instead of being reset.
        auto_offset_reset="none" if offset is not None else "earliest" if from_beginning else "latest",
        default_api_timeout_ms=timeout_ms,
        connect_timeout_ms=min(timeout_ms, CONNECT_TIMEOUT_MS_MAX),
        # A typo must not create a topic.
        allow_auto_create_topics=False,
        group_id=group,
        isolation_level=isolation_level,
        **client_options(),
    )
    form = "json" if json else format
    reading = (
        GroupReading(
            consumer,
            topic=topic,
            max_messages=max_messages,
            form=form,
            template=filled,
            waiting_for=(bootstrap_server, timeout_ms),
        )
        if group is not None
        else Reading(
            consumer,
            topic=topic,
            only_partition=partition,
            from_beginning=from_beginning,
            offset=offset,
            timestamp=timestamp,
            max_messages=max_messages,
            until_end=until_end,
            read_committed=isolation_level == "read_committed",
            form=form,
            template=filled,
            waiting_for=(bootstrap_server, timeout_ms),
        )
    )
    try:
        run(reading.to(output), until_reader_leaves=output is None)
    except KeyboardInterrupt:
        # Ctrl-C is the normal way to stop following a topic.
        sys.stdout.flush()
    return 0
