"""`rk rebuild`: rebuild a cluster from copies of its directories, or recover a node without Raft files.

The nodes must be stopped. See ops/runbooks/restore-from-copies.md for the procedure. `cli/spelling.py` keeps the
earlier name, `rk restore`, for scripts.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from raftkafka.cli.file_owners import warn_if_root
from raftkafka.cli.options import json_option
from raftkafka.operations.terminal.output import as_json, line, say

if TYPE_CHECKING:
    from raftkafka.operations.offline.restoring import Copy


@click.group(no_args_is_help=True)
def rebuild() -> None:
    """Rebuild a cluster from copies of its nodes' directories."""


@rebuild.command()
@click.argument("files", metavar="SERVER.PROPERTIES...", nargs=-1, required=True)
@json_option
def show(files: Sequence[str], json: bool) -> int:
    """Show the state of stopped nodes' directories, newest metadata first.

    Begin the new cluster with the node in the first line. This command writes nothing.
    """
    from raftkafka.node.main import load_settings
    from raftkafka.operations.offline.restoring import look

    found = sorted(
        (look(load_settings(path)) for path in files), key=lambda each: (each.term, each.index), reverse=True
    )
    if json:
        as_json({"copies": [_document(each) for each in found]})
    else:
        for each in found:
            line(_sentence(each))
    return 0


@rebuild.command()
@click.argument("properties", metavar="SERVER.PROPERTIES")
@json_option
def begin(properties: str, json: bool) -> int:
    """Begin a new cluster with this node's metadata and logs.

    The node must be stopped. It becomes the only voter. The cluster gets a new id and refuses nodes of the old cluster.
    """
    import asyncio
    import secrets
    from uuid import uuid4

    from raftkafka.node.main import load_settings
    from raftkafka.operations.offline.restoring import begin as begin_cluster

    settings = load_settings(properties)
    warn_if_root([*settings.log_dirs, settings.metadata_log_dir])
    begun = asyncio.run(begin_cluster(settings, cluster_id=uuid4().hex, directory_id=secrets.token_bytes(16)))
    if json:
        as_json(_document(begun))
    else:
        line(f"node {begun.node_id} begins cluster {begun.cluster_id}, with {begun.topics} topics")
        say(f"on the other nodes: rk rebuild join SERVER.PROPERTIES --cluster-id {begun.cluster_id}")
    return 0


@rebuild.command()
@click.argument("properties", metavar="SERVER.PROPERTIES")
@click.option("--cluster-id", metavar="ID", required=True, help="The id that rk rebuild begin printed.")
def join(properties: str, cluster_id: str) -> int:
    """Prepare this node to join the new cluster with its logs.

    The node must be stopped and must not be listed in its own controller.quorum.voters. Its Raft files are removed, so
    it runs as an observer until rk cluster add-voter.
    """
    from raftkafka.model.errors import ConfigurationError
    from raftkafka.node.main import load_settings
    from raftkafka.operations.offline.restoring import join as join_cluster

    if len(cluster_id) != 32 or set(cluster_id) - set("0123456789abcdef"):
        raise ConfigurationError("--cluster-id: must be the 32 hexadecimal digits that rk rebuild begin printed")
    settings = load_settings(properties)
    warn_if_root([*settings.log_dirs, settings.metadata_log_dir])
    join_cluster(settings, cluster_id=cluster_id)
    line(f"node {settings.node_id} will join cluster {cluster_id}")
    return 0


@rebuild.command()
@click.argument("properties", metavar="SERVER.PROPERTIES")
def follow(properties: str) -> int:
    """Recover a voter that has lost its Raft files.

    The node must be stopped. It keeps its partition logs and starts as an observer. To restore its vote, run rk cluster
    remove-voter and then add-voter.
    """
    from raftkafka.node.main import load_settings
    from raftkafka.operations.offline.restoring import follow as follow_others

    settings = load_settings(properties)
    warn_if_root([*settings.log_dirs, settings.metadata_log_dir])
    path = follow_others(settings)
    line(f"node {settings.node_id} will follow without a vote, with new Raft files in {path}")
    say(
        f"once it runs: rk cluster remove-voter {settings.node_id}, then rk cluster add-voter {settings.node_id} HOST:PORT"
    )
    return 0


def _sentence(copy: Copy) -> str:
    voters = ", ".join(map(str, copy.voters)) or "those of the settings"
    stopped = "stopped cleanly" if copy.in_order else "not stopped cleanly"
    return (
        f"node {copy.node_id} of cluster {copy.cluster_id}: entry {copy.index} of term {copy.term}, {copy.topics} topics, "
        f"voters {voters}, {stopped}"
    )


def _document(copy: Copy) -> dict[str, object]:
    return {
        "node_id": copy.node_id,
        "cluster_id": copy.cluster_id,
        "term": copy.term,
        "index": copy.index,
        "topics": copy.topics,
        "voters": list(copy.voters),
        "in_order": copy.in_order,
    }
