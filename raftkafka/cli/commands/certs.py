"""`rk certs`: issues node and client certificates from a private CA.

A directory holds the CA: every client needs `ca.pem`, and `ca-key.pem` stays secret. Each certificate is one PEM file
that includes its key; Kafka, librdkafka and Python all read this format. Reissuing replaces the file atomically, and
nodes reload it.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import click

from raftkafka.operations.certificates import DAYS, issue_into
from raftkafka.operations.terminal.output import line

_DIRECTORY = click.option(
    "--dir",
    "directory",
    type=click.Path(path_type=Path, file_okay=False),
    default="certs",
    show_default=True,
    help="Directory of the CA, which is created on first use.",
)
_DAYS = click.option(
    "--days",
    metavar="N",
    type=click.IntRange(1, 3_650),
    default=DAYS,
    show_default=True,
    help="How long the certificate is valid.",
)


@click.group(no_args_is_help=True)
def certs() -> None:
    """Issue certificates for nodes and clients."""


@certs.command()
@click.argument("name")
@click.argument("hosts", metavar="HOST...", nargs=-1, required=True)
@_DIRECTORY
@_DAYS
def node(name: str, hosts: Sequence[str], directory: Path, days: int) -> None:
    """Issue NAME.pem for a node.

    HOST... are all names and addresses at which clients and other nodes connect to it.
    """
    path = issue_into(directory, name, hosts=hosts, days=days)
    line(f"{path}: a node at {', '.join(hosts)}, valid for {days} days. In its server.properties:")
    for key, value in (
        ("ssl.keystore.location", path.absolute()),
        ("ssl.truststore.location", (directory / "ca.pem").absolute()),
    ):
        line(f"{key}={value}")


@certs.command()
@click.argument("name")
@_DIRECTORY
@_DAYS
def client(name: str, directory: Path, days: int) -> None:
    """Issue NAME.pem for a client, which authenticates as the user CN=NAME."""
    path = issue_into(directory, name, days=days)
    line(f"{path}: the user CN={name}, valid for {days} days; trusts {directory / 'ca.pem'}")
