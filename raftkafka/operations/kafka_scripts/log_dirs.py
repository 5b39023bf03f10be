"""`kafka-log-dirs.sh`: the contents of brokers' log directories, as JSON."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import as_json, joined

if TYPE_CHECKING:
    from raftkafka.model.api.log_dirs import DescribedLogDir

TOOL: Final = tool(
    "kafka-log-dirs.sh",
    "Prints the replicas and sizes in each broker's log directories as JSON.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    Option("describe", "Print the report (required)."),
    Option("broker-list", "Only these broker ids, such as 1,2,3; default: all.", "broker list"),
    Option("topic-list", "Only these topics, such as orders,audit; default: all.", "topic list"),
)
_OFFLINE: Final = "org.apache.kafka.common.errors.KafkaStorageException"
"""Kafka's error for an offline directory."""


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.operations.kafka_scripts.admin import admin_of

    parsed.check_required("bootstrap-server", "describe")
    topics = [each.strip() for each in (parsed.text("topic-list") or "").split(",") if each.strip()]
    wanted = _brokers(parsed.text("broker-list") or "")

    async def show() -> int:
        async with admin_of(parsed) as admin:
            existing = sorted(int(each.node_id) for each in (await admin.describe_cluster()).brokers)
            if unknown := [each for each in wanted if each not in existing]:
                sys.stderr.write(
                    f"ERROR: The given brokers do not exist from --broker-list: {joined(unknown)}. "
                    f"Current existent brokers: {joined(existing)}\n"
                )
                return 1
            asked = wanted or existing
            sys.stdout.write("Querying brokers for log directories information\n")
            found = await admin.describe_log_dirs(asked, topics=topics or None)
        sys.stdout.write(f"Received log directory information from brokers {joined(map(int, found))}\n")
        brokers = [
            {"broker": int(broker), "logDirs": [_log_dir(each) for each in dirs]} for broker, dirs in found.items()
        ]
        as_json({"version": 1, "brokers": brokers})
        silent = [each for each in asked if each not in found]
        if silent:
            sys.stderr.write(f"No answer from brokers {joined(silent)}\n")
        return 1 if silent else 0

    return run_async(show())


def _brokers(text: str) -> list[int]:
    """Raises UsageError."""
    try:
        return list(dict.fromkeys(int(each) for each in text.split(",") if each.strip()))
    except ValueError:
        raise UsageError(f"Cannot parse argument '{text}' of option broker-list") from None


def _log_dir(each: DescribedLogDir) -> dict[str, object]:
    from raftkafka.model.errors import ErrorCode

    if each.error_code is ErrorCode.NONE:
        error = None
    else:
        error = _OFFLINE if each.error_code is ErrorCode.KAFKA_STORAGE_ERROR else each.error_code.name
    return {
        "logDir": each.log_dir,
        "error": error,
        "partitions": [
            {
                "partition": f"{one.topic}-{one.partition}",
                "size": int(one.size_bytes),
                "offsetLag": int(one.offset_lag),
                "isFuture": False,
            }
            for one in each.partitions
        ],
    }
