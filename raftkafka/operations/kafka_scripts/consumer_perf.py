"""`kafka-consumer-perf-test.sh`: how fast a group of one consumer reads. The columns are those of Kafka's ConsumerPerformance.

Sizes are those of the values: reading values alone is the consumer's fast path.
"""

from __future__ import annotations

import random
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.kafka_scripts.topic_filter import pattern_of
from raftkafka.operations.terminal.output import warn
from raftkafka.operations.terminal.progress import write_line

if TYPE_CHECKING:
    from raftkafka.client.consumer.consumer import Consumer
    from raftkafka.client.types import TopicPartition
    from raftkafka.operations.kafka_scripts.idle import Source

TOOL: Final = tool(
    "kafka-consumer-perf-test.sh",
    "Measures the throughput of one consumer.",
    BOOTSTRAP_SERVER,
    Option("broker-list", "The older name of --bootstrap-server.", "host:port"),
    Option("topic", "Read this topic; either this or --include is required.", "topic"),
    Option("include", "Read all topics that match this regular expression.", "regex"),
    Option("num-records", "Stop after this many records (required).", "count"),
    Option("messages", "The older name of --num-records.", "count"),
    Option("group", "Join this group; default: perf-consumer- followed by a number.", "gid"),
    Option("from-latest", "If the group has no offset, start at the end of the log instead of the beginning."),
    Option("fetch-size", "Bytes to fetch from a partition in one request; default: 1048576.", "size"),
    Option("timeout", "Exit after this many milliseconds without a record; default: 10000.", "milliseconds", "10000"),
    Option("show-detailed-stats", "Print a line for each reporting interval."),
    Option("reporting-interval", "Milliseconds between two lines; default: 5000.", "interval_ms"),
    Option(
        "date-format",
        "The time format, in java.text.SimpleDateFormat syntax; default: yyyy-MM-dd HH:mm:ss:SSS.",
        "date format",
    ),
    Option("hide-header", "Leave out the header."),
    Option("command-config", "Property file of the consumer.", "config file"),
    Option("consumer.config", "The older name of --command-config.", "config file"),
    Option("command-property", "A consumer property; overrides the file.", "key=value"),
    Option("print-metrics", "Accepted: the consumer keeps no metrics."),
    Option("socket-buffer-size", "Accepted and ignored.", "size"),
    Option("threads", "Accepted for Kafka 2.4; it is ignored there, too.", "count"),
    Option("num-fetch-threads", "Accepted for Kafka 2.4; it is ignored there, too.", "count"),
)
_MIB: Final = 1024 * 1024
_POLL_MS: Final = 100
_DATE_FORMAT: Final = "yyyy-MM-dd HH:mm:ss:SSS"
_FETCH_COLUMNS: Final = ", rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
_DATE_PARTS: Final = {"yyyy": "%Y", "yy": "%y", "MM": "%m", "dd": "%d", "HH": "%H", "mm": "%M", "ss": "%S"}


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.client.consumer.consumer import Consumer
    from raftkafka.operations.client_properties.files import read_file
    from raftkafka.operations.kafka_scripts.idle import Source
    from raftkafka.operations.kafka_scripts.settings import arguments_for, words

    servers = parsed.either("bootstrap-server", "broker-list")
    if servers is None:
        parsed.check_required("bootstrap-server")
    if parsed.has("topic") == parsed.has("include"):
        raise UsageError("Exactly one of --topic/--include is required.")
    if not parsed.has("messages"):
        parsed.check_required("num-records")
    if parsed.has("print-metrics"):
        warn("--print-metrics is not used: the consumer keeps no metrics")
    properties = {
        "client.id": "perf-consumer-client",
        "group.id": parsed.text("group") or f"perf-consumer-{random.randrange(100_000)}",
        "auto.offset.reset": "latest" if parsed.has("from-latest") else "earliest",
        "max.partition.fetch.bytes": str(parsed.number("fetch-size") or 1_048_576),
        **read_file(parsed.command_config("consumer.config")),
        **words(parsed.many("command-property")),
    }
    test = _Test(parsed)
    arguments = arguments_for(Consumer, properties, beside={"check.crcs"})
    source = Source(servers or "", arguments, topic=parsed.text("topic"), include=parsed.text("include"))
    run_async(test.run(Consumer(source.servers, **arguments), source))
    return 0


class _Test:
    """One run. Times are milliseconds since the epoch."""

    def __init__(self, parsed: Parsed) -> None:
        self._topic, self._include = parsed.text("topic"), parsed.text("include")
        self._wanted = parsed.number("num-records") or parsed.number("messages") or 0
        self._timeout_ms = parsed.number("timeout") if parsed.has("timeout") else 10_000
        self._interval_ms = parsed.number("reporting-interval") if parsed.has("reporting-interval") else 5_000
        if self._interval_ms is None or self._interval_ms <= 0:
            raise UsageError("Reporting interval must be greater than 0.")
        self._date_format = parsed.text("date-format") or _DATE_FORMAT
        self._detailed = parsed.has("show-detailed-stats")
        self._header = not parsed.has("hide-header")
        self._joining_since_ms: int | None = None
        self._joined_ms = 0

    def joined_ms(self, now_ms: int) -> int:
        """The time that rebalances have taken, one that is under way included."""
        since_ms = self._joining_since_ms
        return self._joined_ms + (0 if since_ms is None else now_ms - since_ms)

    def begin_join(self) -> None:
        self._joining_since_ms = _now_ms()

    def end_join(self) -> None:
        self._joined_ms = self.joined_ms(_now_ms())
        self._joining_since_ms = None

    async def run(self, consumer: Consumer, source: Source) -> None:
        if self._header:
            first = "time, threadId" if self._detailed else "start.time, end.time"
            write_line(f"{first}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec{_FETCH_COLUMNS}")
        async with consumer:
            began_ms = _now_ms()
            self._subscribe(consumer)
            count, size_bytes = await self._read(consumer, began_ms)
            ended_ms = _now_ms()
            if count < self._wanted:
                await source.check_answers()
        if not self._detailed:
            times = f"{_date(began_ms, self._date_format)}, {_date(ended_ms, self._date_format)}"
            write_line(
                f"{times}, {columns(count, size_bytes, count, size_bytes, ended_ms - began_ms, self.joined_ms(ended_ms))}"
            )

    def _subscribe(self, consumer: Consumer) -> None:
        from raftkafka.client.consumer.group.listener import ConsumerRebalanceListener

        test = self

        class Listener(ConsumerRebalanceListener):
            def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
                test.begin_join()

            def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
                test.end_join()

        self.begin_join()
        if self._topic is not None:
            consumer.subscribe([self._topic], listener=Listener())
        else:
            consumer.subscribe(pattern=pattern_of(self._include or ""), listener=Listener())

    async def _read(self, consumer: Consumer, began_ms: int) -> tuple[int, int]:
        """Read until the record limit or the idle timeout. Return the record count and total bytes."""
        count = size_bytes = last_count = last_bytes = last_joined_ms = 0
        heard_ms = told_ms = began_ms
        while count < self._wanted:
            polled = await consumer.poll_values(_POLL_MS)
            now_ms = _now_ms()
            for each in polled:
                count += len(each.values)
                size_bytes += sum([len(value) for value in each.values if value is not None])
                heard_ms = now_ms
            if self._detailed and now_ms - told_ms >= (self._interval_ms or 0):
                shown = columns(
                    count,
                    size_bytes,
                    count - last_count,
                    size_bytes - last_bytes,
                    now_ms - told_ms,
                    self.joined_ms(now_ms) - last_joined_ms,
                )
                write_line(f"{_date(now_ms, self._date_format)}, 0, {shown}")
                told_ms, last_count, last_bytes, last_joined_ms = now_ms, count, size_bytes, self.joined_ms(now_ms)
            if now_ms - heard_ms > (self._timeout_ms or 0):
                write_line(
                    "WARNING: Exiting before consuming the expected number of records: timeout "
                    f"({self._timeout_ms} ms) exceeded. You can use the --timeout option to increase the timeout."
                )
                break
        return count, size_bytes


def columns(count: int, size_bytes: int, new_count: int, new_bytes: int, elapsed_ms: int, joined_ms: int) -> str:
    """Format the totals, and the rates over `elapsed_ms`, which includes `joined_ms` of rebalancing."""
    fetched_ms = elapsed_ms - joined_ms
    return (
        f"{size_bytes / _MIB:.4f}, {_per_second(new_bytes / _MIB, elapsed_ms):.4f}, {count}, "
        f"{_per_second(new_count, elapsed_ms):.4f}, {joined_ms}, {fetched_ms}, "
        f"{_per_second(new_bytes / _MIB, fetched_ms):.4f}, {_per_second(new_count, fetched_ms):.4f}"
    )


def _per_second(amount: float, elapsed_ms: int) -> float:
    return amount * 1000 / elapsed_ms if elapsed_ms > 0 else 0.0


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _date(time_ms: int, pattern: str) -> str:
    """Format a time, supporting the numeric fields of SimpleDateFormat."""
    text = pattern.replace("%", "%%")
    for letters, directive in _DATE_PARTS.items():
        text = text.replace(letters, directive)
    return time.strftime(text.replace("SSS", f"{time_ms % 1000:03d}"), time.localtime(time_ms // 1000))
