"""`kafka-producer-perf-test.sh`: producer throughput and latency.

Keyless records are sent in portions. All records of a portion share one latency, from the send to its acknowledgement.
"""

from __future__ import annotations

import argparse
import random
import sys
import time
import uuid
from collections.abc import Awaitable
from typing import TYPE_CHECKING, Any, Final, NoReturn

from raftkafka.operations.kafka_scripts.arguments import Parser, parser_of, start_parsed
from raftkafka.operations.kafka_scripts.entry import run_async
from raftkafka.operations.kafka_scripts.options import UsageError
from raftkafka.operations.kafka_scripts.producer_perf import records
from raftkafka.operations.kafka_scripts.producer_perf.latencies import Latencies
from raftkafka.operations.terminal.output import warn
from raftkafka.operations.terminal.progress import write_line

if TYPE_CHECKING:
    import asyncio

    from raftkafka.client.producer.producer import Producer

_PORTION_BYTES: Final = 131_072
_PORTION_RECORDS_MAX: Final = 5_000
_PORTIONS_PER_SECOND: Final = 50
"""Keeps a limited throughput even."""
_TRANSACTION_MS: Final = 3_000
_DISTRIBUTIONS: Final = ("none", "range", "random")


def run() -> NoReturn:
    start_parsed(parser, main)


def parser() -> Parser:
    whole = parser_of("kafka-producer-perf-test.sh", "Measures the throughput and latency of one producer.")
    add = whole.add_argument
    add("--bootstrap-server", metavar="HOST:PORT,...", help="The brokers; bootstrap.servers may name them as well.")
    add("--topic", required=True, help="The target topic.")
    add("--num-records", metavar="N", type=int, required=True, help="Stop after this many records.")
    add("--throughput", metavar="N", type=float, required=True, help="Approximate records per second; -1 for no limit.")
    payload = whole.add_mutually_exclusive_group(required=True)
    payload.add_argument("--record-size", metavar="BYTES", type=int, help="Size of the records' values.")
    payload.add_argument("--payload-file", metavar="FILE", help="Draw values from the lines of this file.")
    payload.add_argument("--payload-monotonic", action="store_true", help="Values are numbers: 0, 1, 2, ...")
    add("--payload-delimiter", metavar="TEXT", default="\\n", help="Ends a value in --payload-file; default: \\n.")
    for name, dest in (("--command-property", "properties"), ("--producer-props", "properties")):
        add(name, dest=dest, metavar="NAME=VALUE", nargs="+", action="extend", default=[], help="A producer property.")
    for name, dest in (("--command-config", "config"), ("--producer.config", "config")):
        add(name, dest=dest, metavar="FILE", help="Property file of the producer.")
    add("--print-metrics", action="store_true", help="Accepted: the producer keeps no metrics.")
    add("--transactional-id", metavar="ID", help="Send the records in transactions with this id.")
    add("--transaction-duration-ms", metavar="N", type=int, help="Commit after this many milliseconds; default: 3000.")
    add(
        "--warmup-records",
        metavar="N",
        type=int,
        default=0,
        help="Print a second summary that excludes this many initial records.",
    )
    add(
        "--reporting-interval",
        metavar="MS",
        type=int,
        default=5_000,
        help="Milliseconds between progress lines; default: 5000.",
    )
    add("--record-key-range", metavar="N", type=int, help="Keys are numbers below this.")
    add("--key-distribution", choices=_DISTRIBUTIONS, default="none", help="No keys, keys in turn, or random keys.")
    add("--random-seed", metavar="N", type=int, default=0, help="The seed for random values and keys.")
    return whole


def main(arguments: argparse.Namespace) -> int:
    """Exit code 1 where records were not acknowledged."""
    from raftkafka.client.producer.producer import Producer
    from raftkafka.operations.client_properties.files import read_file
    from raftkafka.operations.client_properties.security import client_properties
    from raftkafka.operations.kafka_scripts.settings import arguments_for, words

    _check(arguments)
    properties = {"client.id": "perf-producer-client", **read_file(arguments.config), **words(arguments.properties)}
    servers = arguments.bootstrap_server or client_properties(properties).take("bootstrap.servers")
    if not servers:
        raise UsageError(
            "At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or "
            "--command-config must be specified."
        )
    if arguments.print_metrics:
        warn("--print-metrics is not used: the producer keeps no metrics")
    if arguments.transactional_id is not None:
        properties["transactional.id"] = arguments.transactional_id
    elif arguments.transaction_duration_ms is not None:
        properties.setdefault("transactional.id", f"performance-producer-{uuid.uuid4()}")
    test = _Test(arguments, transactional="transactional.id" in properties)
    run_async(test.run(Producer(servers, **arguments_for(Producer, properties))))
    return 1 if test.failed else 0


def _check(arguments: argparse.Namespace) -> None:
    """Raises UsageError."""
    if arguments.transaction_duration_ms is not None and arguments.transaction_duration_ms <= 0:
        raise UsageError("--transaction-duration-ms must be greater than zero.")
    if arguments.num_records <= 0:
        raise UsageError("--num-records must be greater than zero.")
    if arguments.record_size is not None and arguments.record_size <= 0:
        raise UsageError("--record-size must be greater than zero.")
    if arguments.throughput == 0:
        raise UsageError("--throughput must not be zero; -1 sets no limit.")
    if arguments.reporting_interval <= 0:
        raise UsageError("--reporting-interval must be greater than zero.")
    if not 0 <= arguments.warmup_records < arguments.num_records:
        raise UsageError(
            "The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records."
        )
    if (arguments.key_distribution == "none") != (arguments.record_key_range is None):
        raise UsageError("--record-key-range and --key-distribution range or random need each other.")
    if arguments.record_key_range is not None and arguments.record_key_range <= 0:
        raise UsageError("--record-key-range must be greater than zero.")


class _Test:
    """One run. `failed` counts the records that were not acknowledged."""

    def __init__(self, arguments: argparse.Namespace, *, transactional: bool) -> None:
        dice = random.Random(arguments.random_seed)
        self.failed = 0
        self._topic = arguments.topic
        self._records = arguments.num_records
        self._transaction_ms = (arguments.transaction_duration_ms or _TRANSACTION_MS) if transactional else None
        self._warmup = arguments.warmup_records
        self._rate = arguments.throughput if arguments.throughput > 0 else None
        self._interval_ms = arguments.reporting_interval
        self._value = self._payloads(arguments, dice)
        self._key = records.key_of(arguments.key_distribution, arguments.record_key_range or 0, dice)
        size = arguments.record_size or 100
        self._portion = max(1, min(_PORTION_RECORDS_MAX, _PORTION_BYTES // size))
        if self._rate is not None:
            self._portion = max(1, min(self._portion, int(self._rate / _PORTIONS_PER_SECOND)))
        self._steady: Latencies | None = None

    @staticmethod
    def _payloads(arguments: argparse.Namespace, dice: random.Random) -> records.Of:
        if arguments.record_size is not None:
            return records.random_payload(arguments.record_size, dice)
        if arguments.payload_monotonic:
            return records.number
        delimiter = "\n" if arguments.payload_delimiter == "\\n" else arguments.payload_delimiter
        sys.stdout.write(f"Reading payloads from: {arguments.payload_file}\n")
        payloads, count = records.from_file(arguments.payload_file, delimiter, dice)
        sys.stdout.write(f"Number of records read: {count}\n")
        return payloads

    async def run(self, producer: Producer) -> None:
        """Print the summary once every record is acknowledged or has failed. Raises ApiError."""
        import asyncio

        from raftkafka.model.rate import Pace

        if self._warmup:
            write_line(
                f"Warmup first {self._warmup} records. Steady state results will print after the complete test summary."
            )
        async with producer:
            await producer.partitions_for(self._topic)
            self._all = Latencies(self._records, began_ms=_now_ms(), interval_ms=self._interval_ms, tell=write_line)
            pace = None if self._rate is None else Pace(self._rate, time.perf_counter)
            sent = 0
            commit_at_ms: float | None = None
            while sent < self._records:
                if self._steady is None and self._warmup and sent >= self._warmup:
                    steady = self._records - self._warmup
                    self._steady = Latencies(steady, began_ms=_now_ms(), interval_ms=self._interval_ms, tell=None)
                until = self._warmup if sent < self._warmup else self._records
                count = min(self._portion, until - sent)
                if pace is not None and (wait_s := pace.wait_s(count)):
                    await asyncio.sleep(wait_s)
                if self._transaction_ms is not None and commit_at_ms is None:
                    await producer.begin_transaction()
                    commit_at_ms = _now_ms() + self._transaction_ms
                await self._send(producer, range(sent, sent + count))
                sent += count
                if commit_at_ms is not None and (_now_ms() >= commit_at_ms or sent == self._records):
                    await producer.commit_transaction()
                    commit_at_ms = None
            await producer.flush()
            await asyncio.sleep(0)  # the last futures run their callbacks in the next loop iteration
        ended_ms = _now_ms()
        write_line(self._all.total(ended_ms))
        if self._steady is not None:
            write_line(self._steady.total(ended_ms, kind=" steady state"))

    async def _send(self, producer: Producer, numbers: range) -> None:
        values = [self._value(each) for each in numbers]
        if self._key is None:
            await self._watch(producer.send_batch(self._topic, values), len(values), sum(map(len, values)))
            return
        await producer.ready()
        for number, value in zip(numbers, values, strict=True):
            key = self._key(number)
            self._follow(producer.send(self._topic, value, key=key), 1, len(value), _now_ms())

    async def _watch(self, sending: Awaitable[asyncio.Future[Any]], count: int, size_bytes: int) -> None:
        sent_ms = _now_ms()
        self._follow(await sending, count, size_bytes, sent_ms)

    def _follow(self, future: asyncio.Future[Any], count: int, size_bytes: int, sent_ms: float) -> None:
        latencies = [each for each in (self._all, self._steady) if each is not None]

        def done(future: asyncio.Future[Any]) -> None:
            error = None if future.cancelled() else future.exception()
            if error is not None:
                self.failed += count
                sys.stderr.write(f"ERROR Error when sending {count} records to topic {self._topic}: {error}\n")
                return
            now_ms = _now_ms()
            for each in latencies:
                each.add(count, size_bytes, sent_ms, now_ms)

        future.add_done_callback(done)


def _now_ms() -> float:
    return time.perf_counter() * 1000
