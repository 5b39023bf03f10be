"""`kafka-get-offsets.sh`: offsets of partitions, as `topic:partition:offset`.

Also `kafka-run-class.sh kafka.tools.GetOffsetShell`, whose options of Kafka 2.4 are accepted.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.kafka_scripts.topic_filter import matching

if TYPE_CHECKING:
    from raftkafka.client.types import TopicPartition

TOOL: Final = tool(
    "kafka-get-offsets.sh",
    "Prints offsets as topic:partition:offset.",
    BOOTSTRAP_SERVER,
    Option("broker-list", "The older name of --bootstrap-server.", "host:port"),
    COMMAND_CONFIG,
    Option("topic", "A regular expression for topics; default: all.", "topic"),
    Option("partitions", "The partitions of each topic, such as 0,1,2; default: all.", "partition ids"),
    Option(
        "topic-partitions",
        "Replaces --topic and --partitions: topics with an optional partition or range, such as "
        "orders:2,audit,clicks:4-8,views:8-,logs:-4. A range excludes its end.",
        "topic1:1,topic2:0-3,...",
    ),
    Option(
        "time",
        "The first offset at or after this timestamp in milliseconds; -1 or latest (default), -2 or earliest, "
        "-3 or max-timestamp, -4 or earliest-local, -5 or latest-tiered, -6 or earliest-pending-upload.",
        "timestamp",
    ),
    Option("exclude-internal-topics", "Leave out internal topics."),
    Option("offsets", "Accepted for Kafka 2.4; one offset is shown.", "count"),
    Option("max-wait-ms", "Accepted for Kafka 2.4.", "ms"),
)

_TIMES: Final = {
    "latest": -1,
    "earliest": -2,
    "max-timestamp": -3,
    "earliest-local": -4,
    "latest-tiered": -5,
    "earliest-pending-upload": -6,
}
_RULE: Final = re.compile(r"([^:,]*)(?::(?:([0-9]*)|(?:([0-9]*)-([0-9]*))))?")
"""Kafka's: a topic's pattern, and a partition or a range."""

Wanted = Callable[[str, int], bool]


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.client.types import TopicPartition
    from raftkafka.operations.kafka_scripts.admin import admin_at

    servers = parsed.either("bootstrap-server", "broker-list")
    if servers is None:
        parsed.check_required("bootstrap-server")
    wanted, time = _wanted(parsed), _time(parsed.text("time") or "latest")

    async def show() -> int:
        async with admin_at(servers or "", parsed.text("command-config")) as admin:
            names = await admin.list_topics(include_internal=not parsed.has("exclude-internal-topics"))
            found = sorted(
                (TopicPartition(topic.name, int(each.partition)), int(each.leader_id))
                for topic in (await admin.known_topics(names) if names else ())
                for each in topic.partitions
                if wanted(topic.name, int(each.partition))
            )
            if not found:
                sys.stderr.write("Error occurred: Could not match any topic-partitions with the specified filters\n")
                return 1
            for partition, leader in found:
                if leader < 0:
                    sys.stderr.write(
                        f"Skip getting offsets for topic-partition {partition} due to error: it has no leader\n"
                    )
            led = [partition for partition, leader in found if leader >= 0]
            code = int(len(led) < len(found))
            if not led:
                return code
            offsets = await admin.list_offsets(dict.fromkeys(led, time))
        _print((each, int(offsets[each].offset)) for each in led)
        return code

    return run_async(show())


def _print(offsets: Iterable[tuple[TopicPartition, int]]) -> None:
    """Partitions without such an offset are left out."""
    for each, offset in offsets:
        if offset >= 0:
            sys.stdout.write(f"{each.topic}:{each.partition}:{offset}\n")


def _time(text: str) -> int:
    """A timestamp of ListOffsets. Raises UsageError."""
    if text in _TIMES:
        return _TIMES[text]
    try:
        return int(text)
    except ValueError:
        raise UsageError(
            f"Malformed time argument {text}. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / "
            "-4 or earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, or a specified long format "
            "timestamp"
        ) from None


def _wanted(parsed: Parsed) -> Wanted:
    """Which partitions the options name. Raises UsageError."""
    if rules := parsed.text("topic-partitions"):
        if parsed.has("topic") or parsed.has("partitions"):
            raise UsageError("--topic-partitions cannot be used with --topic or --partitions")
        parts = [_rule(each) for each in rules.split(",")]
        return lambda topic, partition: any(each(topic, partition) for each in parts)
    topics, text = parsed.text("topic"), parsed.text("partitions") or ""
    if not all(each.strip().isdecimal() for each in text.split(",") if text):
        raise UsageError(f"--partitions expects a comma separated list of numeric partition ids, but received: {text}")
    numbers = {int(each) for each in text.split(",") if text}
    return lambda topic, partition: (
        (not numbers or partition in numbers) and (topics is None or bool(matching(topics, [topic])))
    )


def _rule(text: str) -> Wanted:
    found = _RULE.fullmatch(text.strip())
    if found is None:
        raise UsageError(f"Invalid rule specification: {text}")
    topics, one, low, high = found.groups()
    if one:
        low, high = one, str(int(one) + 1)
    return lambda topic, partition: (
        int(low or 0) <= partition < (int(high) if high else partition + 1)
        and (not topics or bool(matching(topics, [topic])))
    )
