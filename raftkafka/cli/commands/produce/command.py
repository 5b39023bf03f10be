"""`rk produce`: lines of stdin or of a file become records."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from raftkafka.cli.conflicts import was_typed
from raftkafka.cli.escapes import unescaped
from raftkafka.cli.options import CONNECT_TIMEOUT_MS_MAX, bootstrap_option, json_option, timeout_option
from raftkafka.cli.schema_access import registry_of
from raftkafka.operations.terminal.output import say

if TYPE_CHECKING:
    from raftkafka.client.types import Headers
    from raftkafka.schemas.encoder import Encoder


@click.command()
@click.argument("topic")
@click.option("--file", type=click.Path(path_type=Path), help="Read this file instead of stdin.")
@click.option("--format", type=click.Choice(("value", "json")), default="value", help="json: read `rk consume --json`.")
@click.option(
    "--text/--raw",
    default=None,
    help="Convert byte-order marks, CRLF and UTF-16, or keep them silently. --subject and --format json imply --text.",
)
@click.option("--subject", metavar="SUBJECT", help="Values are JSON: encode them with this subject's schema.")
@click.option("--key-subject", metavar="SUBJECT", help="The same for keys, with the subject's latest version.")
@click.option("--schema-version", metavar="N", type=click.IntRange(min=1), help="Of --subject; default: the latest.")
@click.option("--message", metavar="NAME", help="The Protobuf message of --subject; default: the first.")
@click.option(
    "--repartition",
    is_flag=True,
    help="With --format json: choose partitions by key, as other producers of these keys do.",
)
@click.option("--accept-expiry", is_flag=True, help="With --format json: also write what retention will soon delete.")
@click.option("--partition", metavar="N", type=click.IntRange(min=0), help="Default: spread, or by key.")
@click.option("--key-separator", help="The text before this separator is the record's key; \\t is a tab.")
@click.option("--header", "headers", metavar="NAME=VALUE", multiple=True, help="A header of every record; repeatable.")
@click.option("--rate", metavar="N", type=click.FloatRange(min=0, min_open=True), help="Maximum records per second.")
@click.option(
    "--acks",
    type=click.Choice(("0", "1", "all")),
    default="all",
    show_default=True,
    help="Which replicas must acknowledge a record.",
)
@click.option(
    "--compression",
    type=click.Choice(("none", "gzip", "snappy", "lz4", "zstd")),
    default="none",
    show_default=True,
    help="The compression codec for batches.",
)
@click.option(
    "--delivery-timeout-ms",
    metavar="N",
    type=click.IntRange(min=1),
    default=120_000,
    show_default=True,
    help="The delivery timeout per record, in milliseconds.",
)
@click.option(
    "--report", type=click.Path(path_type=Path), help="Write a JSON report of the acknowledged offsets to this file."
)
@bootstrap_option
@timeout_option
@json_option
def produce(
    format: str,
    text: bool | None,
    subject: str | None,
    key_subject: str | None,
    schema_version: int | None,
    message: str | None,
    accept_expiry: bool,
    key_separator: str | None,
    headers: Sequence[str],
    acks: str,
    compression: str,
    delivery_timeout_ms: int,
    report: Path | None,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
    **given: Any,
) -> int:
    """Send lines to a topic.

    The lines of one partition keep their order; the command ends when all are acknowledged. A topic that is missing is created where the brokers allow it.
    A record may be as large as the topic's max.message.bytes allows.

    A line may have up to 64 MiB. With --acks 0 a refusal would go unnoticed, so the limit is then max.request.size,
    by default 1 MiB. A bad line ends the command: all earlier lines are written, and no later one.

    With --format json, records keep their keys, headers, timestamps and partitions. A partition that the topic lacks
    is taken modulo the partition count. Aborted and open records are left out. The command refuses records that
    exceed retention.bytes, or that retention.ms leaves less than an hour, or less than half of a shorter retention.
    Without DESCRIBE_CONFIGS, it refuses records older than an hour. See docs/reference/cli-json.md for the format.

    A file is checked completely against the retention before the first write. A pipe is checked ahead only until it
    pauses, and for at most 10 s and 128 MiB. A record that is refused later counts as a bad line.

    With a schema, a value_decoded that has a value_problem is refused, because it may differ from the record. Check the
    line, and remove value_problem to send it.

    With a schema, a number for a float or double is rounded to the nearest value, but a decimal must fit exactly.
    A string key before --key-separator needs no quotes. With a schema or --format json, empty lines are skipped.
    """
    from raftkafka.cli.admin import admin_of
    from raftkafka.cli.command_config import tuned
    from raftkafka.cli.commands.produce.records import Drafts
    from raftkafka.cli.commands.produce.retention import Configs, configs_of
    from raftkafka.cli.commands.produce.sending import Sending
    from raftkafka.cli.commands.produce.text import Text
    from raftkafka.operations.terminal.session import run

    if key_separator == "":
        raise click.BadParameter("must not be empty", param_hint="--key-separator")
    documents, encodes = format == "json", subject is not None or key_subject is not None
    for name, needed, is_given in (
        ("schema_version", "--subject", subject is not None),
        ("message", "--subject", subject is not None),
        ("key_subject", "--key-separator or --format json", documents or key_separator),
        ("repartition", "--format json without --partition", documents and given["partition"] is None),
        ("accept_expiry", "--format json", documents),
        ("key_separator", "--format value", not documents),
    ):
        if was_typed(name) and not is_given:
            raise click.UsageError(f"--{name.replace('_', '-')} needs {needed}")

    @asynccontextmanager
    async def encoders() -> AsyncIterator[Mapping[str, Encoder]]:
        from raftkafka.schemas.encoder import encoder_of

        async with registry_of(bootstrap_server, timeout_ms) as tools:
            found = {} if key_subject is None else {"key": await encoder_of(*tools, key_subject)}
            if subject is not None:
                found["value"] = await encoder_of(*tools, subject, schema_version, message)
            yield found

    async def read_configs() -> Configs | None:
        async with admin_of(bootstrap_server, timeout_ms) as admin:
            return await configs_of(admin, given["topic"])

    # JSON is text, and its line ends are no part of a record.
    is_json = documents or subject is not None
    separator = None if key_separator is None else unescaped(key_separator).encode()
    session = Sending(
        text=Text(convert=is_json if text is None else text, tell=None if is_json or text is False else say),
        drafts=Drafts(documents=documents, key_separator=separator),
        headers=_headers(headers),
        places_known=acks != "0",
        reports_places=json or report is not None,
        read_configs=read_configs if documents and not accept_expiry else None,
        **given,
    )
    settings = tuned(
        bootstrap_servers=bootstrap_server,
        client_id="rk-produce",
        acks=acks,
        compression_type=compression,
        delivery_timeout_ms=delivery_timeout_ms,
        max_block_ms=timeout_ms,
        connect_timeout_ms=min(timeout_ms, CONNECT_TIMEOUT_MS_MAX),
    )
    interrupted = False
    try:
        run(session.send_all(encoders() if encodes else nullcontext({}), **settings))
    except KeyboardInterrupt:
        interrupted = True
    code = session.finish(report, json=json, interrupted=interrupted)
    return 130 if interrupted else code


def _headers(words: Sequence[str]) -> Headers:
    headers: list[tuple[str, bytes | None]] = []
    for word in words:
        name, equals, value = word.partition("=")
        if not equals or not name:
            raise click.BadParameter(f"{word!r} is not NAME=VALUE", param_hint="--header")
        headers.append((name, value.encode()))
    return tuple(headers)
