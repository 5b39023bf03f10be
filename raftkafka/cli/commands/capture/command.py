"""`rk capture`: save a slice of any Kafka cluster to a file."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from contextlib import closing
from dataclasses import asdict
from typing import TYPE_CHECKING, cast

import click

from raftkafka.cli.options import cluster_options
from raftkafka.operations.terminal.live_line import LiveLine
from raftkafka.operations.terminal.output import as_json, line, say, table

if TYPE_CHECKING:
    from raftkafka.client.connection.security import SecurityOptions
    from raftkafka.operations.capture.contents import Capture
    from raftkafka.operations.capture.saving import Selection


@click.command()
@click.argument("file", type=click.Path(dir_okay=False, readable=False))
@click.option(
    "--topic", "topics", metavar="TOPIC[:P,P]", multiple=True, help="May be repeated.  [default: the groups' topics]"
)
@click.option("--group", "groups", metavar="GROUP", multiple=True, help="Save its committed offsets. May be repeated.")
@click.option(
    "--last",
    metavar="N",
    type=click.IntRange(min=1),
    help="The last N records of each partition, or those before --to. Markers and aborted records do not count.",
)
@click.option("--from", "start", metavar="OFFSET|TIME", help="Start here; 'committed' starts at the groups' offsets.")
@click.option("--to", "end", metavar="OFFSET|TIME", help="Stop before this offset or time.")
@click.option(
    "--mask",
    metavar="PART,...",
    multiple=True,
    help="values, keys, headers, all or none. Values are masked unless this is none.",
)
@click.option("--open-transactions", is_flag=True, help="Read past open transactions, and keep them open.")
@cluster_options
def capture(
    file: str,
    topics: Sequence[str],
    groups: Sequence[str],
    last: int | None,
    start: str | None,
    end: str | None,
    mask: Sequence[str],
    open_transactions: bool,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
) -> None:
    """Save a slice of any Kafka cluster to a file.

    The cluster is only read. `rk up --load FILE` and `rk_cluster(load=FILE)` serve the records at their original offsets. A TIME is
    2024-05-31T13:30:00 (UTC unless it has a zone), @MILLISECONDS since 1970, or an age such as 15m.

    A plain number is an offset. An offset or time outside the log stands for its start or end. `--from committed`
    starts each partition at the lowest offset that one of the groups has committed, or else at the start of its log.

    Each request is retried until --timeout-ms expires, so a capture survives a change of leader. A committed offset
    that is negative is not saved.
    """
    from raftkafka.cli.commands.capture.arguments import bounds_of, groups_of, masked_parts, topics_of
    from raftkafka.operations.capture.saving import Selection
    from raftkafka.operations.terminal.session import run

    if file in ("", "-"):
        raise click.BadParameter("name a file; a capture cannot go to standard output", param_hint="FILE")
    if not topics and not groups:
        raise click.UsageError("name at least one --topic or --group")
    if start == "committed" and not groups:
        raise click.UsageError("--from committed needs a --group")
    lower, upper = bounds_of(last, start, end, now_ms=int(time.time() * 1000))
    selection = Selection(
        topics=topics_of(topics), groups=groups_of(groups), start=lower, end=upper, read_committed=not open_transactions
    )
    saved = run(_save(bootstrap_server, timeout_ms, selection, masked_parts(mask), file))
    if not saved.records:
        is_number = start is not None and start.isdigit()
        say("the slice has no records" + (f"; --from {start} is an offset, @{start} is a time" if is_number else ""))
    _report(saved, json=json)


async def _save(bootstrap: str, timeout_ms: int, selection: Selection, parts: set[str], file: str) -> Capture:
    from raftkafka.cli.command_config import client_options
    from raftkafka.client.connection.address import protocol_of
    from raftkafka.client.connection.security import client_security
    from raftkafka.operations.capture.masking import SECRET_BYTES, Mask
    from raftkafka.operations.capture.saving import save
    from raftkafka.operations.capture.source import Source
    from raftkafka.operations.terminal.session import told_when_slow

    security = client_security(cast("SecurityOptions", client_options()), protocol=protocol_of(bootstrap))
    mask = Mask(parts, os.urandom(SECRET_BYTES))
    with closing(Source(bootstrap, security, timeout_s=timeout_ms / 1000)) as source, closing(LiveLine()) as live:
        with told_when_slow(bootstrap, timeout_ms):
            await source.connect()
        return await save(source, selection, file, mask=mask, warn=live.say, progress=live.show)


def _report(saved: Capture, *, json: bool) -> None:
    columns = ("topic", "partition", "start_offset", "end_offset", "records")
    rows = [[getattr(each, name) for name in columns] for each in saved.partitions]
    if json:
        as_json(
            {
                "file": saved.path,
                "masked": saved.masked,
                "partitions": [dict(zip(columns, row, strict=True)) for row in rows],
                "offsets": list(map(asdict, saved.offsets)),
            }
        )
        return
    table([name.upper().replace("_", "-") for name in columns], rows)
    line(f"saved {saved.summary} to {saved.path}; masked: {', '.join(saved.masked) or 'nothing'}")
