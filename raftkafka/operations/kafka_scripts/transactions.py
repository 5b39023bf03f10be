"""`kafka-transactions.sh`: shows transactions and producers, and aborts transactions."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.operations.kafka_scripts.arguments import COMMAND, Parser, parser_of, start_parsed
from raftkafka.operations.kafka_scripts.options import UsageError
from raftkafka.operations.kafka_scripts.tabbed import tabbed

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.types import TopicPartition

_MINUTE_MS: Final = 60_000
_LIST: Final = ("TransactionalId", "Coordinator", "ProducerId", "TransactionState")
_DESCRIBE: Final = (
    "CoordinatorId",
    "TransactionalId",
    "ProducerId",
    "ProducerEpoch",
    "TransactionState",
    "TransactionTimeoutMs",
    "CurrentTransactionStartTimeMs",
    "TransactionDurationMs",
    "TopicPartitions",
)
_PRODUCERS: Final = (
    "ProducerId",
    "ProducerEpoch",
    "LatestCoordinatorEpoch",
    "LastSequence",
    "LastTimestamp",
    "CurrentTransactionStartOffset",
)
_HANGING: Final = (
    "Topic",
    "Partition",
    "ProducerId",
    "ProducerEpoch",
    "CoordinatorEpoch",
    "StartOffset",
    "LastTimestamp",
    "Duration(min)",
)


class FailedError(RaftKafkaError):
    """The message says what the tool was about to do, and why it failed."""


def run() -> NoReturn:
    start_parsed(parser, main)


def parser() -> Parser:
    whole = parser_of(
        "kafka-transactions.sh",
        "Shows transactions, and aborts those that hold consumers back.",
        version=("-v", "--version"),
    )
    whole.add_argument("--command-config", metavar="FILE", help="Properties of the client.")
    whole.add_argument("--bootstrap-server", metavar="HOST:PORT,...", required=True, help="The brokers to connect to.")
    commands = whole.add_subparsers(dest=COMMAND, required=True, metavar="COMMAND")
    listing = commands.add_parser("list", help="Transactional ids with their coordinators and states.")
    listing.add_argument(
        "--duration-filter",
        metavar="MS",
        type=int,
        default=-1,
        help="Only transactions open for longer than this; a negative number selects all.",
    )
    listing.add_argument("--transactional-id-pattern", metavar="REGEX", help="Only ids that match as a whole.")
    describe = commands.add_parser("describe", help="The transaction of one id.")
    describe.add_argument("--transactional-id", metavar="ID", required=True, help="The transactional id.")
    producers = commands.add_parser("describe-producers", help="The producers that have written to a partition.")
    producers.add_argument("--broker-id", metavar="ID", type=int, help="Ask this replica instead of the leader.")
    _add_partition(producers)
    abort = commands.add_parser("abort", help="End a hanging transaction in one partition.")
    _add_partition(abort)
    abort.add_argument("--start-offset", metavar="N", type=int, help="The first offset of the transaction.")
    abort.add_argument("--producer-id", metavar="ID", type=int, help="Use with both epochs instead of --start-offset.")
    abort.add_argument("--producer-epoch", metavar="N", type=int, help="As describe-producers shows it.")
    abort.add_argument("--coordinator-epoch", metavar="N", type=int, help="As describe-producers shows it.")
    hanging = commands.add_parser("find-hanging", help="Open transactions that no coordinator knows.")
    hanging.add_argument("--broker-id", metavar="ID", type=int, help="Look at the replicas of this broker.")
    hanging.add_argument(
        "--max-transaction-timeout",
        metavar="MINUTES",
        type=int,
        default=15,
        help="Only transactions that have written nothing for this many minutes; default: 15.",
    )
    _add_partition(hanging, required=False)
    terminate = commands.add_parser("forceTerminateTransaction", help="Abort the transaction of an id, and fence it.")
    terminate.add_argument("--transactionalId", metavar="ID", required=True, help="The transactional id.")
    return whole


def _add_partition(parser: argparse.ArgumentParser, *, required: bool = True) -> None:
    parser.add_argument("--topic", metavar="TOPIC", required=required, help="The topic.")
    parser.add_argument("--partition", metavar="N", type=int, required=required, help="Its partition.")


def main(arguments: argparse.Namespace) -> int:
    from raftkafka.operations.kafka_scripts.admin import admin_at
    from raftkafka.operations.kafka_scripts.entry import run_async

    act, purpose = _COMMANDS[getattr(arguments, COMMAND)]
    _check(arguments)

    async def ask() -> str:
        async with admin_at(arguments.bootstrap_server, arguments.command_config) as admin:
            return await act(admin, arguments)

    try:
        sys.stdout.write(run_async(ask()))
    except ApiError as error:
        raise FailedError(f"Failed to {purpose.format(**vars(arguments))}: {error}") from error
    return 0


def _check(arguments: argparse.Namespace) -> None:
    """Check option combinations that the parser cannot. Raises UsageError."""
    match getattr(arguments, COMMAND):
        case "abort" if arguments.start_offset is None:
            if arguments.producer_id is None:
                raise UsageError("name the transaction with --start-offset, or with --producer-id and its epochs")
            for name in ("producer_epoch", "coordinator_epoch"):
                if getattr(arguments, name) is None:
                    raise UsageError(f"Missing required argument --{name.replace('_', '-')}")
        case "find-hanging" if arguments.topic is None:
            if arguments.partition is not None:
                raise UsageError("--partition needs --topic")
            if arguments.broker_id is None:
                raise UsageError("find-hanging needs --topic or --broker-id")


async def _list(admin: Admin, arguments: argparse.Namespace) -> str:
    try:
        found = await admin.list_transactions(
            duration_ms=arguments.duration_filter, transactional_id_pattern=arguments.transactional_id_pattern
        )
    except ValueError as error:
        raise UsageError(f"--transactional-id-pattern: {error}") from error
    return tabbed(_LIST, [(each.transactional_id, each.coordinator_id, each.producer_id, each.state) for each in found])


async def _describe(admin: Admin, arguments: argparse.Namespace) -> str:
    from raftkafka.client.types import WallClock

    name = arguments.transactional_id
    found = (await admin.describe_transactions([name]))[name]
    started_ms = found.transaction_start_time_ms
    row = (
        found.coordinator_id,
        name,
        found.producer_id,
        found.producer_epoch,
        found.state,
        found.transaction_timeout_ms,
        "None" if started_ms is None else started_ms,
        "None" if started_ms is None else WallClock().now_ms() - started_ms,
        ",".join(map(str, found.topic_partitions)),
    )
    return tabbed(_DESCRIBE, [row])


async def _describe_producers(admin: Admin, arguments: argparse.Namespace) -> str:
    place = await _partition(admin, arguments)
    producers = (await admin.describe_producers([place], broker_id=arguments.broker_id))[place]
    return tabbed(
        _PRODUCERS,
        [
            (
                each.producer_id,
                each.producer_epoch,
                each.coordinator_epoch,
                each.last_sequence,
                each.last_timestamp,
                each.current_txn_start_offset if each.current_txn_start_offset >= 0 else "None",
            )
            for each in producers
        ],
    )


async def _abort(admin: Admin, arguments: argparse.Namespace) -> str:
    """Unlike Kafka, refuse a transaction that its coordinator knows: it may still commit in its other partitions."""
    from raftkafka.client.admin.open_transactions import open_transactions
    from raftkafka.client.admin.transaction_ending import check_hanging
    from raftkafka.client.admin.transaction_types import AbortTransactionSpec

    place = await _partition(admin, arguments)
    producer = arguments.producer_id, arguments.producer_epoch, arguments.coordinator_epoch
    if arguments.start_offset is not None:
        start = arguments.start_offset
        found = [
            (each.producer_id, each.producer_epoch, each.coordinator_epoch)
            for each in (await admin.describe_producers([place]))[place]
            if start >= 0 and each.current_txn_start_offset == start
        ]
        if not found:
            raise FailedError(f"Could not find any open transactions starting at offset {start} on partition {place}")
        producer = found[0]
    for each in await open_transactions(admin, [place]):
        if each.producer.producer_id == producer[0]:
            check_hanging(each)
    await admin.abort_transaction(
        AbortTransactionSpec(
            topic_partition=place, producer_id=producer[0], producer_epoch=producer[1], coordinator_epoch=producer[2]
        )
    )
    return ""


async def _find_hanging(admin: Admin, arguments: argparse.Namespace) -> str:
    from raftkafka.client.admin.leaderless import check_none
    from raftkafka.client.admin.open_transactions import check_visible, open_transactions, partitions_to_search
    from raftkafka.client.types import WallClock

    broker_id, now_ms = arguments.broker_id, WallClock().now_ms()
    if arguments.partition is not None:
        partitions = [await _partition(admin, arguments)]
    else:
        topics = [arguments.topic] if arguments.topic else []
        partitions, leaderless = await partitions_to_search(admin, topics, broker_id=broker_id)
        check_none(leaderless)
    before_ms = now_ms - arguments.max_transaction_timeout * _MINUTE_MS
    found = await open_transactions(admin, partitions, broker_id=broker_id, written_before_ms=before_ms)
    check_visible(found)
    return tabbed(
        _HANGING,
        [
            (
                *each.topic_partition,
                each.producer.producer_id,
                each.producer.producer_epoch,
                each.producer.coordinator_epoch,
                each.start_offset,
                each.producer.last_timestamp,
                (now_ms - each.producer.last_timestamp) // _MINUTE_MS,
            )
            for each in found
            if each.is_hanging
        ],
    )


async def _terminate(admin: Admin, arguments: argparse.Namespace) -> str:
    await admin.fence_producers([arguments.transactionalId])
    return ""


async def _partition(admin: Admin, arguments: argparse.Namespace) -> TopicPartition:
    """The partition of --topic and --partition. Raises ApiError if it is missing; Kafka's tool waits a minute."""
    from raftkafka.client.types import TopicPartition
    from raftkafka.operations.terminal.output import no_partition

    (topic,) = await admin.describe_topics([arguments.topic])
    count = len(topic.partitions)
    if not 0 <= arguments.partition < count:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, no_partition(arguments.topic, arguments.partition, count))
    return TopicPartition(arguments.topic, arguments.partition)


_PLACE: Final = "partition {topic}-{partition}"
_COMMANDS: Final[dict[str, tuple[Callable[[Admin, argparse.Namespace], Awaitable[str]], str]]] = {
    "list": (_list, "list transactions"),
    "describe": (_describe, "describe transaction state of transactional-id `{transactional_id}`"),
    "describe-producers": (_describe_producers, f"describe producers for {_PLACE}"),
    "abort": (_abort, f"abort the transaction in {_PLACE}"),
    "find-hanging": (_find_hanging, "find hanging transactions"),
    "forceTerminateTransaction": (_terminate, "terminate the transaction of `{transactionalId}`"),
}
"""Each command's handler, and its description for error messages."""
