"""`rk backup now`: has the cluster save a restore point ahead of its time."""

from __future__ import annotations

import click

from raftkafka.cli.admin import ask
from raftkafka.cli.commands.backup import report
from raftkafka.cli.conflicts import was_typed
from raftkafka.cli.options import cluster_options
from raftkafka.operations.terminal.output import show


@click.command()
@cluster_options
def now(bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Save a complete restore point, and return when it is in the object store.

    It has all that was acknowledged with acks=all before the command began. The command waits as long as uploads
    are running, unless you give --timeout-ms. It exits with 1 and the cause if there is no such restore point.
    """
    waits = not was_typed("timeout_ms")
    point = ask(bootstrap_server, timeout_ms, lambda admin: admin.save_backup(waits_for_uploads=waits))
    show(report.document(point) if json else [report.saved(point)])
