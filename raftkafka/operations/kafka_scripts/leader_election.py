"""`kafka-leader-election.sh`: preferred and unclean leader elections."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import joined

if TYPE_CHECKING:
    from raftkafka.client.types import TopicPartition

TOOL: Final = tool(
    "kafka-leader-election.sh",
    "Runs a preferred or unclean leader election.",
    BOOTSTRAP_SERVER,
    Option("admin.config", "A file of client settings, such as TLS and login.", "config file"),
    Option("command-config", "The newer name of --admin.config.", "config file"),
    Option("election-type", "preferred or unclean (required).", "type"),
    Option("topic", "The topic of the partition.", "topic name"),
    Option("partition", "The partition number; --topic needs it.", "partition id"),
    Option("all-topic-partitions", "All partitions that need an election."),
    Option(
        "path-to-json-file",
        'Several partitions: {"partitions": [{"topic": "orders", "partition": 0}, {"topic": "audit", "partition": 3}]}',
        "path",
    ),
)
_WHICH: Final = ("topic", "all-topic-partitions", "path-to-json-file")
_PATIENCE_MS: Final = 30_000


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.model.api.elections import ElectionType
    from raftkafka.model.errors import ErrorCode
    from raftkafka.operations.kafka_scripts.admin import admin_at

    partitions = _partitions(parsed)
    name = parsed.needed("election-type").upper()
    if name not in ElectionType.__members__:
        raise UsageError(f"Cannot parse argument '{parsed.text('election-type')}' of option election-type")

    servers, config_file = parsed.needed("bootstrap-server"), parsed.command_config("admin.config")

    async def elect() -> int:
        async with admin_at(servers, config_file, patience_ms=_PATIENCE_MS) as admin:
            outcomes = await admin.elect_leaders(ElectionType[name], partitions)
        done = [each for each, outcome in outcomes.items() if outcome.error_code is ErrorCode.NONE]
        noop = [each for each, outcome in outcomes.items() if outcome.error_code is ErrorCode.ELECTION_NOT_NEEDED]
        failed = [each for each in outcomes if each not in {*done, *noop}]
        if done:
            sys.stdout.write(f"Successfully completed leader election ({name}) for partitions {joined(done, ', ')}\n")
        if noop:
            sys.stdout.write(f"Valid replica already elected for partitions {joined(noop, ', ')}\n")
        for each in failed:
            outcome = outcomes[each]
            reason = outcome.error_message or outcome.error_code.name
            sys.stdout.write(f"Error completing leader election ({name}) for partition: {each}: {reason}\n")
        if failed:
            sys.stderr.write(f"{len(failed)} replica(s) could not be elected\n")
        return 1 if failed else 0

    return run_async(elect())


def _partitions(parsed: Parsed) -> list[TopicPartition] | None:
    """As LeaderElectionCommandOptions.validate; None stands for all. Raises UsageError."""
    from raftkafka.client.types import TopicPartition
    from raftkafka.operations.text_formats import json_file
    from raftkafka.operations.text_formats.reassignments import parse_partitions

    missing = [name for name in ("bootstrap-server", "election-type") if not parsed.has(name)]
    if missing:
        raise UsageError(f"Missing required option(s): {', '.join(missing)}")
    if sum(map(parsed.has, _WHICH)) != 1:
        raise UsageError(f"One and only one of the following options is required: {', '.join(_WHICH)}")
    topic, partition = parsed.text("topic"), parsed.number("partition")
    if topic is not None:
        if partition is None:
            raise UsageError("Missing required option(s): partition")
        if not 0 <= partition < 1 << 31:
            raise UsageError(f"Cannot parse argument '{partition}' of option partition")
        return [TopicPartition(topic, partition)]
    if partition is not None:
        raise UsageError("Option partition is only allowed if topic is used")
    path = parsed.text("path-to-json-file")
    return None if path is None else json_file.read(path, parse_partitions)
