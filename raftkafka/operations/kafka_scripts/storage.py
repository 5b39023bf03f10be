"""`kafka-storage.sh`, which Kafka tutorials run before a node's first start.

A node creates its own log directories, so `format` checks the settings and writes nothing. As in Kafka, it exits with 1
for a directory that a node has initialized, unless --ignore-formatted is given.
"""

from __future__ import annotations

import argparse
import os
import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.operations.kafka_scripts import feature_levels
from raftkafka.operations.kafka_scripts.arguments import COMMAND, Parser, parser_of, start_parsed
from raftkafka.operations.kafka_scripts.options import UsageError

if TYPE_CHECKING:
    from raftkafka.settings.values import Settings

_META: Final = "meta.properties"
_SHOWN: Final = {
    "cluster.id": "cluster.id",
    "directory.id": "directory.id",
    "broker.id": "node.id",
    "version": "version",
}
"""Keys of `meta.properties` and what Kafka calls them."""


def run() -> NoReturn:
    start_parsed(parser, main)


def parser() -> Parser:
    whole = parser_of(
        "kafka-storage.sh",
        "Checks a node's settings and log directories. Nodes need no formatting, so nothing is written.",
    )
    commands = whole.add_subparsers(dest=COMMAND, required=True, metavar="COMMAND")
    info = commands.add_parser("info", help="Show the log directories of this node.")
    form = commands.add_parser("format", help="Check that a node can be started with its settings.")
    for each in (info, form):
        each.add_argument("--config", "-c", metavar="FILE", required=True, help="The node's server.properties.")
    form.add_argument(
        "--cluster-id", "-t", metavar="ID", required=True, help="Ignored: the cluster generates its own id."
    )
    form.add_argument("--ignore-formatted", "-g", action="store_true", help="Accept initialized directories.")
    form.add_argument("--release-version", "-r", metavar="VERSION", help="Accepted; see version-mapping.")
    form.add_argument(
        "--feature", "-f", metavar="FEATURE=LEVEL", action="append", help="Accepted; see version-mapping."
    )
    form.add_argument(
        "--add-scram",
        "-S",
        metavar="CREDENTIAL",
        action="append",
        help="Refused: format writes nothing. Create users while a node runs.",
    )
    quorum = form.add_mutually_exclusive_group()
    quorum.add_argument("--standalone", "-s", action="store_true", help="The node is the only voter.")
    quorum.add_argument("--no-initial-controllers", "-N", action="store_true", help="Accepted.")
    quorum.add_argument(
        "--initial-controllers", "-I", metavar="ID@HOST:PORT:DIRECTORY,...", help="Must be in controller.quorum.voters."
    )
    feature_levels.add_commands(commands.add_parser)
    commands.add_parser("random-uuid", help="Generate an id in Kafka's UUID format.")
    return whole


def main(arguments: argparse.Namespace) -> int:
    match getattr(arguments, COMMAND):
        case "random-uuid":
            sys.stdout.write(random_uuid() + "\n")
        case "version-mapping":
            feature_levels.show_mapping(arguments.release_version)
        case "feature-dependencies":
            feature_levels.show_dependencies(arguments.feature)
        case "info":
            return _info(_settings(arguments.config))
        case _:
            return _format(arguments)
    return 0


def random_uuid() -> str:
    """As Kafka writes its ids: 16 random bytes in URL-safe base64, never with a dash in front, which would look like an option."""
    from base64 import urlsafe_b64encode
    from uuid import uuid4

    while (text := urlsafe_b64encode(uuid4().bytes).decode().rstrip("=")).startswith("-"):
        pass
    return text


def _settings(path: str) -> Settings:
    """Load the settings without warnings about differences from Kafka. Raises OSError and ConfigurationError."""
    from raftkafka.adapters.system.settings_files import load_file

    return load_file(read_bounded(path, SETTINGS), source=path).settings


def _format(arguments: argparse.Namespace) -> int:
    from raftkafka.node.main import load_settings

    if arguments.add_scram:
        raise UsageError(
            "--add-scram: format writes nothing; create the first user while a node runs: rk user set NAME --server-properties FILE"
        )
    settings = load_settings(arguments.config)  # stderr gets a line for each setting that has another meaning here
    _check_voters(arguments, settings)
    used = [path for path in _log_dirs(settings) if os.path.exists(os.path.join(path, _META))]
    if used and not arguments.ignore_formatted:
        sys.stderr.write(
            f"Log directory {used[0]} is already formatted. Use --ignore-formatted to ignore this directory and format "
            "the others.\n"
        )
        return 1
    sys.stdout.write(
        f"{arguments.config}: node {settings.node_id} can be started with this file.\n"
        "Nothing needs formatting and nothing was written: a node makes its log directories when it starts.\n"
        f"The cluster generates its own id in place of {arguments.cluster_id}; kafka-cluster.sh cluster-id shows it.\n"
    )
    return 0


def _check_voters(arguments: argparse.Namespace, settings: Settings) -> None:
    """Only the file defines the voters. Raises UsageError if an option contradicts it."""
    voters = {int(each.node_id): (each.host, each.port) for each in settings.voters}
    if arguments.standalone and voters.keys() - {settings.node_id}:
        raise UsageError(f"--standalone: {arguments.config} names {len(voters)} nodes in controller.quorum.voters")
    if arguments.initial_controllers is None:
        return
    # Entries are id@host:port:directory. Drop the directory id, which nodes generate themselves.
    entries = [each.strip().rpartition(":")[0] for each in arguments.initial_controllers.split(",")]
    wanted = set()
    for entry in entries:
        node, _, address = entry.partition("@")
        host, _, port = address.rpartition(":")
        if not (node.isdecimal() and host and port.isdecimal()):
            raise UsageError(f"--initial-controllers {arguments.initial_controllers}: not id@host:port:directory,...")
        wanted.add((int(node), (host.strip("[]"), int(port))))
    if wanted != set(voters.items()):
        raise UsageError(
            f"--initial-controllers: the nodes read their voters from {arguments.config}, "
            f"write controller.quorum.voters={','.join(entries)} there"
        )


def _info(settings: Settings) -> int:
    found, problems = [], []
    metadata = ""
    for path in _log_dirs(settings):
        meta = os.path.join(path, _META)
        if not os.path.isdir(path):
            problems.append(f"{path} {'is not a directory' if os.path.exists(path) else 'does not exist'}")
            continue
        found.append(path)
        if not os.path.exists(meta):
            problems.append(f"{path} is not formatted.")
        elif not metadata:
            metadata = _metadata(meta)
    _section("Found log director", ("y", "ies"), found)
    if metadata:
        sys.stdout.write(f"Found metadata: {metadata}\n\n")
    _section("Found problem", ("", "s"), problems)
    return 1 if problems else 0


def _section(title: str, endings: tuple[str, str], lines: list[str]) -> None:
    if lines:
        sys.stdout.write(f"{title}{endings[len(lines) > 1]}:\n" + "".join(f"  {line}\n" for line in lines) + "\n")


def _metadata(path: str) -> str:
    """The content of a `meta.properties` in Kafka's form. Raises OSError and ConfigurationError."""
    from raftkafka.operations.client_properties.files import read_file

    content = {_SHOWN[key]: value for key, value in read_file(path).items() if key in _SHOWN}
    return "{" + ", ".join(f"{key}={content[key]}" for key in sorted(content)) + "}"


def _log_dirs(settings: Settings) -> list[str]:
    """The sorted log directories, including the metadata directory."""
    metadata = () if settings.metadata_log_dir is None else (settings.metadata_log_dir,)
    return sorted({str(each) for each in (*settings.log_dirs, *metadata)})
