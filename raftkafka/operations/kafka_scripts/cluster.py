"""`kafka-cluster.sh`: shows the id and the brokers of a cluster, and unregisters a broker."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, NoReturn

from raftkafka.operations.kafka_scripts.arguments import (
    COMMAND,
    Parser,
    add_servers,
    parser_of,
    servers_of,
    start_parsed,
)
from raftkafka.operations.kafka_scripts.options import UsageError

if TYPE_CHECKING:
    from raftkafka.model.api.cluster import DescribedBroker


def run() -> NoReturn:
    start_parsed(parser, main)


def parser() -> Parser:
    whole = parser_of("kafka-cluster.sh", "Shows a cluster's id and brokers, and unregisters a broker.")
    commands = whole.add_subparsers(dest=COMMAND, required=True, metavar="COMMAND")
    summaries = {
        "cluster-id": "Print the cluster id.",
        "list-endpoints": "List endpoints.",
        "api-versions": "Print each broker's API versions.",
        "unregister": "Remove a broker that holds no replicas. `rk cluster remove` moves them away first.",
        "unregister-controller": "Not supported; see kafka-metadata-quorum.sh remove-controller.",
    }
    for name, summary in summaries.items():
        command = commands.add_parser(name, help=summary)
        add_servers(command, short=True)
        command.add_argument("--config", metavar="FILE", help="The older name of --command-config.")
        if name.startswith("unregister"):
            command.add_argument("--id", "-i", type=int, required=True, help="The id of the node.")
        if name == "list-endpoints":
            command.add_argument("--include-fenced-brokers", action="store_true", help="List fenced brokers, too.")
    return whole


def main(arguments: argparse.Namespace) -> int:
    from raftkafka.operations.kafka_scripts.entry import run_async

    servers, config_file = servers_of(arguments), arguments.command_config or arguments.config
    match getattr(arguments, COMMAND):
        case "api-versions":
            from raftkafka.operations.kafka_scripts.broker_api_versions import show_versions

            return run_async(show_versions(servers, config_file))
        case "unregister":
            run_async(_unregister(arguments.id, servers, config_file))
            return 0
        case "unregister-controller":
            raise UsageError("The target cluster does not support the controller unregistration API.")
        case command:
            run_async(_show(command, servers, config_file, arguments))
            return 0


async def _unregister(node_id: int, servers: str, config_file: str | None) -> None:
    from raftkafka.operations.kafka_scripts.admin import admin_at

    if not -(1 << 31) <= node_id < 1 << 31:
        raise UsageError(f"argument --id/-i: {node_id} is not a node id")
    async with admin_at(servers, config_file) as admin:
        await admin.unregister_broker(node_id)
    sys.stdout.write(f"Broker {node_id} is no longer registered.\n")


async def _show(command: str, servers: str, config_file: str | None, arguments: argparse.Namespace) -> None:
    from raftkafka.operations.kafka_scripts.admin import admin_at

    async with admin_at(servers, config_file) as admin:
        cluster = await admin.describe_cluster()
    if command == "cluster-id":
        sys.stdout.write(f"Cluster ID: {cluster.cluster_id}\n")
    else:
        sys.stdout.write(
            endpoints([each for each in cluster.brokers if arguments.include_fenced_brokers or not each.fenced])
        )


def endpoints(brokers: Sequence[DescribedBroker]) -> str:
    """Uses the same columns as Kafka's tool."""
    host = max([len(each.host) for each in brokers], default=0)
    rack = max([10, *(len(each.rack or "null") for each in brokers)])
    rows = [("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")] + [
        (
            str(each.node_id),
            each.host,
            str(each.port),
            each.rack or "null",
            "fenced" if each.fenced else "unfenced",
            "broker",
        )
        for each in brokers
    ]
    return "".join(
        f"{row[0]:<10} {row[1]:<{host}} {row[2]:<10} {row[3]:<{rack}} {row[4]:<10} {row[5]:<15}\n" for row in rows
    )
