"""`kafka-console-consumer.sh`: records of topics become lines of stdout."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, ZOOKEEPER, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import warn

if TYPE_CHECKING:
    from raftkafka.operations.kafka_scripts.console_consumer.formatter import Formatter

FORMATTER_OPTIONS: Final = (
    Option("formatter", "DefaultMessageFormatter, NoOpMessageFormatter or OffsetsMessageFormatter.", "class"),
    Option("property", "A property of the formatter: print.key, print.timestamp, ...", "key=value"),
    Option("formatter-config", "Properties file for the formatter; --property overrides it.", "config file"),
    Option("key-deserializer", "String, ByteArray, Short, Integer or Long.", "class"),
    Option("value-deserializer", "String, ByteArray, Short, Integer or Long.", "class"),
    Option("formatter-property", "The newer name of --property.", "key=value"),
)
CLIENT_OPTIONS: Final = (
    Option("max-messages", "Exit after this many records.", "num_messages"),
    Option("timeout-ms", "Exit after this many milliseconds without a record.", "timeout_ms"),
    Option("consumer-property", "A property of the consumer.", "key=value"),
    Option("command-property", "The newer name of --consumer-property.", "key=value"),
    Option("command-config", "Properties file for the consumer; --command-property overrides it.", "config file"),
    Option("enable-systest-events", "Accepted and ignored."),
)

TOOL: Final = tool(
    "kafka-console-consumer.sh",
    "Prints the records of topics to stdout.",
    BOOTSTRAP_SERVER,
    ZOOKEEPER,
    Option("topic", "Read this topic.", "topic"),
    Option("include", "Read all topics that match this regular expression.", "regex"),
    Option("whitelist", "The older name of --include, which takes precedence.", "regex"),
    Option("partition", "Read only this partition, starting at --offset.", "partition"),
    Option("offset", "A number, 'earliest' or 'latest' (default).", "consume offset"),
    Option("from-beginning", "Start at the earliest available record."),
    Option("skip-message-on-error", "Skip records that cannot be formatted instead of exiting."),
    Option("consumer.config", "The older name of --command-config.", "config file"),
    Option("isolation-level", "read_uncommitted (default) or read_committed.", "level"),
    Option("group", "Join this consumer group.", "group"),
    *FORMATTER_OPTIONS,
    *CLIENT_OPTIONS,
)

_FORMATTERS: Final = ("DefaultMessageFormatter", "NoOpMessageFormatter", "OffsetsMessageFormatter")
"""The first is the default."""
_RESETS: Final = ("earliest", "latest")


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    """Print records until a limit or a signal, and return the exit code."""
    from raftkafka.client.consumer.consumer import Consumer
    from raftkafka.operations.client_properties.files import read_file
    from raftkafka.operations.kafka_scripts.console_consumer.consume import Following
    from raftkafka.operations.kafka_scripts.idle import Source
    from raftkafka.operations.kafka_scripts.settings import arguments_for, words

    include = parsed.either("include", "whitelist")
    _check(parsed, include)
    formatter = chosen_formatter(parsed)
    properties = read_file(parsed.command_config("consumer.config"))
    properties |= words((*parsed.many("consumer-property"), *parsed.many("command-property")))
    if parsed.has("from-beginning") and properties.get("auto.offset.reset", "earliest") != "earliest":
        raise UsageError(
            "Can't simultaneously specify --from-beginning and "
            f"'auto.offset.reset={properties['auto.offset.reset']}', please remove one option"
        )
    group = chosen_group(parsed, properties)
    if group is not None:
        properties["group.id"] = group
    if level := parsed.text("isolation-level"):
        properties["isolation.level"] = level
    properties = {
        "client.id": "console-consumer",
        "auto.offset.reset": "earliest" if parsed.has("from-beginning") else "latest",
        "allow.auto.create.topics": "true",
        **properties,
    }
    offset = parsed.text("offset")
    servers, arguments = parsed.needed("bootstrap-server"), arguments_for(Consumer, properties)
    following = Following(
        Consumer(servers, **arguments),
        source=Source(
            servers, arguments, topic=parsed.text("topic"), include=include, partition=parsed.number("partition")
        ),
        topic=parsed.text("topic"),
        include=include,
        partition=parsed.number("partition"),
        start="earliest" if offset is None and parsed.has("from-beginning") else offset,
        max_messages=parsed.number("max-messages"),
        timeout_ms=parsed.number("timeout-ms"),
        formatter=formatter,
        skips_errors=parsed.has("skip-message-on-error"),
        in_group=group is not None,
    )
    try:
        return run_async(following.run(), until_reader_leaves=True)
    except BrokenPipeError:
        # A write or the watch of the pipe has noticed. Prevent a second error when Python flushes stdout at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        sys.stderr.write("Unable to write to standard out, closing consumer.\n")
        return 0
    finally:
        sys.stderr.write(f"Processed a total of {following.count} messages\n")


def chosen_formatter(parsed: Parsed) -> Formatter:
    """Raises UsageError, ConfigurationError."""
    from raftkafka.operations.client_properties.files import read_file
    from raftkafka.operations.kafka_scripts.console_consumer.formatter import KEYS, formatter_of
    from raftkafka.operations.kafka_scripts.console_consumer.offsets_formatter import OffsetsFormatter
    from raftkafka.operations.kafka_scripts.settings import words

    if _formatter(parsed) not in _FORMATTERS:
        raise UsageError(f"formatter {parsed.text('formatter')} is not supported: choose from {', '.join(_FORMATTERS)}")
    shown = read_file(parsed.text("formatter-config")) | words(
        (*parsed.many("property"), *parsed.many("formatter-property"))
    )
    for name in ("key", "value"):
        if text := parsed.text(f"{name}-deserializer"):
            shown.setdefault(f"{name}.deserializer", text)
    if _formatter(parsed) == "NoOpMessageFormatter":
        shown = {"print.value": "false"}
    for key in shown:
        if key not in KEYS:
            warn(f"The property '{key}' was supplied but is not known to the formatter.")
    return OffsetsFormatter() if _formatter(parsed) == "OffsetsMessageFormatter" else formatter_of(shown)


def _formatter(parsed: Parsed) -> str:
    """The name of the class: its package has changed between releases."""
    return (parsed.text("formatter") or _FORMATTERS[0]).replace("$", ".").rpartition(".")[2]


def _check(parsed: Parsed, include: str | None) -> None:
    """As ConsoleConsumerOptions.checkRequiredArgs; raises UsageError."""
    if (parsed.text("topic") is None) == (include is None):
        raise UsageError("Exactly one of --include/--topic is required.")
    if parsed.has("partition"):
        if not parsed.has("topic"):
            raise UsageError("The topic is required when partition is specified.")
        if parsed.has("from-beginning") and parsed.has("offset"):
            raise UsageError("Options from-beginning and offset cannot be specified together.")
        if (parsed.number("partition") or 0) < 0:
            raise UsageError(f"Invalid partition {parsed.text('partition')}")
    elif parsed.has("offset"):
        raise UsageError("The partition is required when offset is specified.")
    offset = parsed.text("offset")
    if offset is not None and offset.lower() not in _RESETS and not offset.isdecimal():
        raise UsageError(
            f"The provided offset value '{offset}' is incorrect. Valid values are 'earliest', 'latest', "
            "or a non-negative long."
        )
    if parsed.text("isolation-level") not in {None, "read_committed", "read_uncommitted"}:
        raise UsageError("isolation-level must be read_committed or read_uncommitted")
    parsed.check_required("bootstrap-server")


def chosen_group(parsed: Parsed, properties: dict[str, str]) -> str | None:
    named = [each for each in (parsed.text("group"), properties.get("group.id")) if each is not None]
    if len(set(named)) > 1:
        raise UsageError(
            "The group ids provided in different places (directly using '--group', via '--consumer-property', or via "
            f"'--consumer.config') do not match. Detected group ids: {', '.join(repr(each) for each in named)}"
        )
    if named and parsed.has("partition"):
        raise UsageError("Options group and partition cannot be specified together.")
    return named[0] if named else None
