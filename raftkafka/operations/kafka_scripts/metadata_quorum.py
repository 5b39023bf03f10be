"""`kafka-metadata-quorum.sh`: shows and changes the Raft voters and observers."""

from __future__ import annotations

import argparse
import sys
from base64 import b64decode, urlsafe_b64encode
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.arguments import (
    COMMAND,
    Parser,
    add_servers,
    parser_of,
    servers_of,
    start_parsed,
)
from raftkafka.operations.kafka_scripts.options import UsageError
from raftkafka.operations.kafka_scripts.tabbed import tabbed

if TYPE_CHECKING:
    from raftkafka.model.api.cluster import DescribeQuorumResponse, QuorumReplica

_NOT_TOLD = -1
"""The placeholder for fetch times: the leader tracks each node's durable index, but no times."""
_REPLICATION: Final = (
    "NodeId",
    "DirectoryId",
    "LogEndOffset",
    "Lag",
    "LastFetchTimestamp",
    "LastCaughtUpTimestamp",
    "Status",
)


def run() -> NoReturn:
    start_parsed(parser, main)


def parser() -> Parser:
    whole = parser_of("kafka-metadata-quorum.sh", "Shows and changes the Raft voters.")
    add_servers(whole)
    commands = whole.add_subparsers(dest=COMMAND, required=True, metavar="COMMAND")
    describe = commands.add_parser("describe", help="Show the leader, voters and observers.")
    which = describe.add_mutually_exclusive_group(required=True)
    which.add_argument("--status", action="store_true", help="A short summary.")
    which.add_argument("--replication", action="store_true", help="How far each node has replicated.")
    describe.add_argument("--human-readable", action="store_true", help="Accepted: there are no times to show.")
    add = commands.add_parser("add-controller", help="Promote the node configured in --command-config to a voter.")
    remove = commands.add_parser("remove-controller", help="Demote a voter to an observer.")
    remove.add_argument("--controller-id", "-i", metavar="ID", type=int, required=True, help="The id of the node.")
    remove.add_argument(
        "--controller-directory-id",
        "-d",
        metavar="ID",
        required=True,
        help="The id shown by describe --replication; AAAAAAAAAAAAAAAAAAAAAA means the node's current one.",
    )
    remove.add_argument("--unregister", action="store_true", help="Refused: a node stays registered as a broker.")
    for each in (add, remove):
        each.add_argument("--dry-run", action="store_true", help="Preview the change without applying it.")
    return whole


def main(arguments: argparse.Namespace) -> int:
    from raftkafka.operations.kafka_scripts.entry import run_async

    match getattr(arguments, COMMAND):
        case "describe":
            run_async(_describe(arguments))
        case "add-controller":
            run_async(_add(arguments))
        case _:
            run_async(_remove(arguments))
    return 0


async def _describe(arguments: argparse.Namespace) -> None:
    from raftkafka.operations.kafka_scripts.admin import admin_at

    async with admin_at(servers_of(arguments), arguments.command_config) as admin:
        quorum, cluster = await admin.describe_quorum(), await admin.describe_cluster()
    sys.stdout.write(status(quorum, cluster.cluster_id) if arguments.status else replication(quorum))


def status(quorum: DescribeQuorumResponse, cluster_id: str) -> str:
    """Kafka's summary; the lag is that of the voter that is furthest behind."""
    last = min(quorum.voters, key=lambda each: each.log_end_index)
    lag = _end_of_leader(quorum) - last.log_end_index
    return (
        f"ClusterId:              {cluster_id}\n"
        f"LeaderId:               {quorum.leader_id}\n"
        f"LeaderEpoch:            {quorum.term}\n"
        f"HighWatermark:          {quorum.commit_index}\n"
        f"MaxFollowerLag:         {lag}\n"
        f"MaxFollowerLagTimeMs:   {0 if last.node_id == quorum.leader_id else _NOT_TOLD}\n"
        f"CurrentVoters:          {_ids(quorum.voters)}\n"
        f"CurrentObservers:       {_ids(quorum.observers)}\n"
    )


def replication(quorum: DescribeQuorumResponse) -> str:
    """Kafka's table, with a tab after each column."""
    end = _end_of_leader(quorum)
    rows: list[tuple[object, ...]] = []
    leader = [each for each in quorum.voters if each.node_id == quorum.leader_id]
    followers = [each for each in quorum.voters if each.node_id != quorum.leader_id]
    for state, replicas in (("Leader", leader), ("Follower", followers), ("Observer", quorum.observers)):
        rows += [
            (
                each.node_id,
                _encoded(bytes(16)),
                each.log_end_index,
                end - each.log_end_index,
                _NOT_TOLD,
                _NOT_TOLD,
                state,
            )
            for each in replicas
        ]
    return tabbed(_REPLICATION, rows)


async def _add(arguments: argparse.Namespace) -> None:
    from raftkafka.node.main import load_settings
    from raftkafka.operations.kafka_scripts.admin import admin_at

    if arguments.command_config is None:
        raise UsageError(
            "You must supply the configuration file of the controller you are adding when using add-controller."
        )
    settings = load_settings(arguments.command_config)
    own = next((each for each in settings.voters if each.node_id == settings.node_id), settings.controller_listener)
    if own is None or not own.host:
        raise UsageError(f"{arguments.command_config}: controller.listener must name a host that the other nodes reach")
    if not arguments.dry_run:
        async with admin_at(servers_of(arguments)) as admin:
            await admin.add_voter(settings.node_id, own.host, own.port)
    sys.stdout.write(
        f"{'DRY RUN of adding' if arguments.dry_run else 'Added'} controller {settings.node_id} with directory id "
        f"{_encoded(bytes(16))} and endpoints: CONTROLLER://{own.host}:{own.port}\n"
    )


async def _remove(arguments: argparse.Namespace) -> None:
    from raftkafka.operations.kafka_scripts.admin import admin_at

    node, directory = arguments.controller_id, arguments.controller_directory_id
    if node < 0:
        raise UsageError(f"Invalid negative --controller-id: {node}")
    if arguments.unregister:
        raise UsageError("--unregister: the node stays registered as a broker")
    directory_id = _decoded(directory)
    if not arguments.dry_run:
        async with admin_at(servers_of(arguments), arguments.command_config) as admin:
            await admin.remove_voter(node, directory_id=directory_id)
    done = "DRY RUN of removing" if arguments.dry_run else "Removed"
    sys.stdout.write(f"{done} KRaft controller {node} with directory id {directory}\n")


def _end_of_leader(quorum: DescribeQuorumResponse) -> int:
    return next((each.log_end_index for each in quorum.voters if each.node_id == quorum.leader_id), quorum.commit_index)


def _ids(replicas: Iterable[QuorumReplica]) -> str:
    return "[" + ", ".join(f'{{"id": {each.node_id}}}' for each in replicas) + "]"


def _encoded(directory_id: bytes) -> str:
    return urlsafe_b64encode(directory_id).decode().rstrip("=")


def _decoded(text: str) -> bytes:
    """Raises UsageError."""
    try:
        directory_id = b64decode(text.rstrip("="), altchars=b"-_", padded=False, ignorechars=b"")
    except ValueError:
        directory_id = b""
    if len(directory_id) != 16:
        raise UsageError(f"Failed to parse --controller-directory-id: {text}")
    return directory_id
