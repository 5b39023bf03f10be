"""`kafka-features.sh`: shows and raises the metadata feature level."""

from __future__ import annotations

import argparse
import sys
from typing import Final, NoReturn

from raftkafka.operations.kafka_scripts import feature_levels
from raftkafka.operations.kafka_scripts.arguments import (
    COMMAND,
    Parser,
    add_servers,
    parser_of,
    servers_of,
    start_parsed,
)
from raftkafka.operations.kafka_scripts.options import UsageError

_DONE: Final = {"upgrade": "upgraded", "downgrade": "downgraded", "disable": "disabled"}


def run() -> NoReturn:
    start_parsed(parser, main)


def parser() -> Parser:
    whole = parser_of("kafka-features.sh", "Shows and raises feature levels.")
    add_servers(whole)
    commands = whole.add_subparsers(dest=COMMAND, required=True, metavar="COMMAND")
    describe = commands.add_parser("describe", help="Show the supported and finalized levels.")
    describe.add_argument("--node-id", metavar="ID", type=int, help="The broker to ask.")
    upgrade = commands.add_parser("upgrade", help="Raise a feature level.")
    downgrade = commands.add_parser("downgrade", help="Refused by the controller: levels cannot be lowered.")
    disable = commands.add_parser("disable", help="A downgrade to level 0.")
    for each in (upgrade, downgrade):
        each.add_argument(
            "--metadata", metavar="VERSION", help="Not supported: levels are not Kafka releases. Use --feature."
        )
        each.add_argument(
            "--release-version", metavar="VERSION", help="Not supported: levels are not Kafka releases. Use --feature."
        )
    for each in (upgrade, downgrade, disable):
        each.add_argument(
            "--feature", metavar="FEATURE[=LEVEL]", action="append", default=[], help="metadata.version=2"
        )
        each.add_argument("--dry-run", action="store_true", help="Only check whether the change is possible.")
    for each in (downgrade, disable):
        each.add_argument("--unsafe", action="store_true", help="Accepted; the controller refuses nevertheless.")
    feature_levels.add_commands(commands.add_parser)
    return whole


def main(arguments: argparse.Namespace) -> int:
    from raftkafka.operations.kafka_scripts.entry import run_async

    match getattr(arguments, COMMAND):
        case "version-mapping":
            feature_levels.show_mapping(arguments.release_version)
        case "feature-dependencies":
            feature_levels.show_dependencies(arguments.feature)
        case "describe":
            return run_async(_describe(arguments))
        case command:
            levels = _levels(command, arguments)
            return run_async(_change(command, levels, arguments))
    return 0


def _levels(command: str, arguments: argparse.Namespace) -> dict[str, int]:
    """Raises UsageError."""
    if command == "disable":
        levels = dict.fromkeys(arguments.feature, 0)
    elif release := arguments.release_version or arguments.metadata:
        raise UsageError(
            f"{release} is a release of Kafka, and raftkafka has its own feature levels: "
            "name a level with --feature metadata.version=LEVEL"
        )
    else:
        levels = feature_levels.parsed_levels(arguments.feature)
    if not levels:
        raise UsageError(f"You must specify at least one feature to {command}")
    return levels


async def _describe(arguments: argparse.Namespace) -> int:
    from raftkafka.operations.kafka_scripts.admin import admin_at
    from raftkafka.operations.kafka_scripts.kafka_versions import served_by, tls_of

    async with admin_at(servers_of(arguments), arguments.command_config) as admin:
        brokers = [each for each in (await admin.describe_cluster()).brokers if not each.fenced]
    asked = [each for each in brokers if arguments.node_id in (None, each.node_id)]
    if not asked:
        raise UsageError(f"There is no broker {arguments.node_id}")
    served = await served_by(asked[0].host, asked[0].port, timeout_s=5, tls=tls_of(arguments.command_config))
    for name, (low, high) in sorted(served.supported.items()):
        _, level = served.finalized.get(name, (0, 0))
        sys.stdout.write(
            f"Feature: {name:<40}  SupportedMinVersion: {low:<15}  SupportedMaxVersion: {high:<15}  "
            f"FinalizedVersionLevel: {level:<15}  Epoch: {'-' if served.epoch is None else served.epoch}\n"
        )
    return 0


async def _change(command: str, levels: dict[str, int], arguments: argparse.Namespace) -> int:
    """Update the features one at a time, since each has its own result."""
    from raftkafka.model.errors import ApiError
    from raftkafka.operations.kafka_scripts.admin import admin_at

    failed = 0
    async with admin_at(servers_of(arguments), arguments.command_config) as admin:
        for name, level in levels.items():
            to = "" if command == "disable" else f" to {level}"
            try:
                await admin.update_features({name: level}, validate_only=arguments.dry_run)
            except ApiError as error:
                failed += 1
                could = "Can" if arguments.dry_run else "Could"
                sys.stdout.write(f"{could} not {command} {name}{to}. {error.message}\n")
            else:
                done = "can be" if arguments.dry_run else "was"
                sys.stdout.write(f"{name} {done} {_DONE[command]}{to}.\n")
    if failed:
        sys.stderr.write(f"{failed} out of {len(levels)} operation(s) failed.\n")
    return 1 if failed else 0
