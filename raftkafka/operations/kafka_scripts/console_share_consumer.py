"""`kafka-console-share-consumer.sh`: prints the records that a share group delivers, and acknowledges them.

Invariant: a record is acknowledged only after it is written to stdout.
"""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.console_consumer.command import (
    CLIENT_OPTIONS,
    FORMATTER_OPTIONS,
    chosen_formatter,
    chosen_group,
)
from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed
from raftkafka.operations.terminal.output import warn

if TYPE_CHECKING:
    from raftkafka.client import ShareConsumer
    from raftkafka.operations.kafka_scripts.idle import Source

_NAME: Final = "console-share-consumer"
_POLL_MS: Final = 60_000
_POLL_RECORDS: Final = 500

TOOL: Final = tool(
    "kafka-console-share-consumer.sh",
    "Prints the records that a share group delivers to stdout, and accepts them.",
    BOOTSTRAP_SERVER,
    Option("topic", "Read this topic (required).", "topic"),
    Option("group", f"Join this share group; default: {_NAME}.", "share group id"),
    Option("reject", "Reject the records instead."),
    Option("release", "Release the records instead."),
    Option("reject-message-on-error", "Reject records that cannot be formatted instead of exiting."),
    Option("consumer-config", "The older name of --command-config.", "config file"),
    *FORMATTER_OPTIONS,
    *CLIENT_OPTIONS,
)


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.client import ShareConsumer
    from raftkafka.operations.client_properties.files import read_file
    from raftkafka.operations.kafka_scripts.idle import Source
    from raftkafka.operations.kafka_scripts.settings import arguments_for, words

    parsed.check_required("topic", "bootstrap-server")
    parsed.check_apart("reject", ("release",))
    properties = {"client.id": _NAME, **read_file(parsed.command_config("consumer-config"))}
    properties |= words((*parsed.many("consumer-property"), *parsed.many("command-property")))
    properties["group.id"] = chosen_group(parsed, properties) or _NAME
    arguments = arguments_for(ShareConsumer, properties, beside={"share.acknowledgement.mode"})
    source = Source(parsed.needed("bootstrap-server"), arguments, topic=parsed.needed("topic"))
    printing = _Printing(ShareConsumer(source.servers, **arguments), parsed)
    try:
        run_async(printing.run(source), until_reader_leaves=True)
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # or the flush at exit fails again
        sys.stderr.write("Unable to write to standard out, closing consumer.\n")
    finally:
        sys.stderr.write(f"Processed a total of {printing.count} messages\n")
    return 0


class _Printing:
    def __init__(self, consumer: ShareConsumer, parsed: Parsed) -> None:
        self.count = 0
        self._consumer = consumer
        self._parsed = parsed
        self._formatter = chosen_formatter(parsed)

    async def run(self, source: Source) -> None:
        """Raises ApiError, BrokenPipeError, FormatError."""
        from raftkafka.model.api.share_fetch import AcknowledgeType
        from raftkafka.operations.kafka_scripts.console_consumer.formatter import FormatError
        from raftkafka.record.iterate import Record

        consumer, parsed = self._consumer, self._parsed
        kind = next(
            (AcknowledgeType[each.upper()] for each in ("reject", "release") if parsed.has(each)),
            AcknowledgeType.ACCEPT,
        )
        most, timeout_ms = _limit(parsed, "max-messages"), _limit(parsed, "timeout-ms")
        async with consumer:
            consumer.subscribe([parsed.needed("topic")])
            while most is None or self.count < most:
                # A record that is acquired and not printed would use up one of its deliveries.
                wanted = _POLL_RECORDS if most is None else min(_POLL_RECORDS, most - self.count)
                records = await consumer.poll(_POLL_MS if timeout_ms is None else timeout_ms, wanted)
                if not records and timeout_ms is not None:
                    await source.check_answers()
                    break
                for each in records:
                    record = Record(each.offset, each.timestamp_ms, each.key, each.value, tuple(each.headers))
                    self.count += 1
                    try:
                        text = self._formatter.record(
                            each.partition, record, append_time=False, delivery_count=each.delivery_count
                        )
                    except FormatError as error:
                        if not parsed.has("reject-message-on-error"):
                            raise
                        warn(f"Error processing message, rejecting this message: {error}")
                        consumer.acknowledge(each, AcknowledgeType.REJECT)
                        continue
                    sys.stdout.buffer.write(text)
                    sys.stdout.buffer.flush()
                    consumer.acknowledge(each, kind)
            await consumer.commit()


def _limit(parsed: Parsed, name: str) -> int | None:
    """As in Kafka, a negative number means no limit."""
    number = parsed.number(name)
    return None if number is None or number < 0 else number
