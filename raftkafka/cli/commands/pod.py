"""The subcommands of `rk pod`. Each takes the directory at which the chart's ConfigMap is mounted."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from raftkafka.operations.pod.leaving import Rk

_directory = click.argument("directory", type=click.Path(path_type=Path, file_okay=False))


@click.group(no_args_is_help=True)
def pod() -> None:
    """Run, join and leave as a pod of the Helm chart."""


@pod.command()
@_directory
def start(directory: Path) -> int:
    """Write this pod's settings and run its node.

    DIRECTORY holds the chart's ConfigMap. The node's id is the ordinal in $POD_NAME.
    """
    from raftkafka.operations.pod.release import Release
    from raftkafka.operations.pod.starting import run_pod

    return run_pod(Release.read(directory), os.environ)


@pod.command()
@_directory
def join(directory: Path) -> None:
    """Store the users of the Secret, and make this node a voter or an observer.

    `rk pod start` runs this once the node runs, and again when the Secret changes.
    """
    from raftkafka.operations.pod.joining import join_cluster
    from raftkafka.operations.pod.release import Release
    from raftkafka.operations.terminal.session import run

    release = Release.read(directory)
    run(join_cluster(release, release.node_id(os.environ)))


@pod.command()
@_directory
@click.pass_obj
def leave(rk: Rk, directory: Path) -> int:
    """Remove this node from the cluster if its StatefulSet has been scaled down.

    This is the pod's preStop hook. In a rollout, it waits until the node is safe to stop.
    """
    from raftkafka.operations.pod.leaving import prepare_stop
    from raftkafka.operations.pod.release import Release

    return prepare_stop(Release.read(directory), os.environ, rk)


@pod.command()
@_directory
@click.option("--replicas", metavar="N", type=click.IntRange(min=1), required=True, help="How many pods remain.")
@click.pass_obj
def shrink(rk: Rk, directory: Path, replicas: int) -> int:
    """Remove the nodes with ids from N upward, and wait until their replicas have moved.

    Helm runs this before each upgrade and rollback.
    """
    from raftkafka.operations.pod.release import DESCRIPTION, Release
    from raftkafka.operations.pod.upgrading import prepare_upgrade
    from raftkafka.operations.terminal.output import say

    if not (directory / DESCRIPTION).exists():
        # Deployment tools run upgrade hooks before the first installation too.
        say(f"{directory} has no {DESCRIPTION}, so there is no cluster to shrink")
        return 0
    return prepare_upgrade(Release.read(directory), replicas, os.environ, rk)
