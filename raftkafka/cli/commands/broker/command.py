"""`rk broker`: one node from a `server.properties`, in the foreground, as systemd runs it."""

from __future__ import annotations

import os

import click


@click.command()
@click.argument("properties", metavar="SERVER.PROPERTIES")
@click.option("--check", is_flag=True, help="Only check the file and report invalid or ignored settings.")
@click.option("--with-parent", type=int, hidden=True, help="Stop when the process with this id exits.")
def broker(properties: str, check: bool, with_parent: int | None) -> int:
    """Run one node in the foreground.

    SERVER.PROPERTIES holds its settings, with Kafka's keys. SIGTERM or Ctrl-C starts a graceful shutdown. Invalid settings
    cause exit code 78.
    """
    if check:
        return _check(properties)
    if with_parent is not None:
        # The service manager expects the parent's messages at this socket.
        os.environ.pop("NOTIFY_SOCKET", None)
        from raftkafka.cli.commands.broker.parent_death import stop_with_parent

        stop_with_parent(with_parent)
    from raftkafka.node.main import run_broker

    return run_broker(properties)


def _check(path: str) -> int:
    from raftkafka._input_files import SETTINGS, read_bounded
    from raftkafka.adapters.system.settings_files import load_file
    from raftkafka.operations.terminal.ending import FAILED
    from raftkafka.operations.terminal.output import line, printable, say
    from raftkafka.settings.load import UnusableSettingsError

    try:
        loaded = load_file(read_bounded(path, SETTINGS), source=path)
    except UnusableSettingsError as error:
        for each in error.errors:
            say(each.sentence)
        return FAILED
    for note in loaded.notes:
        line(printable(note))
    for secret in (loaded.settings.cluster_secret_file, loaded.settings.http_auth_token_file):
        # Not an error: the file may be checked on another machine than the node's.
        if secret is not None and not os.access(secret, os.R_OK):
            line(f"{path}: {secret} cannot be read here, and the node needs it")
    line(f"{path}: node {loaded.settings.node_id} can be started with this file")
    return 0
