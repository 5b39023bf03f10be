"""Warns when root writes into the directories of a node that runs as another user."""

from __future__ import annotations

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from raftkafka.model.escaping import shell_command
from raftkafka.operations.terminal.output import say


def warn_if_root(directories: Iterable[Path | str | None]) -> None:
    """This is no refusal, because existing scripts run as root and change the owner afterwards."""
    for directory in dict.fromkeys(filter(None, directories)) if os.geteuid() == 0 else ():
        with suppress(OSError):  # the command says what is wrong with the directory
            found = os.stat(directory)
            if found.st_uid != 0:
                remedy = shell_command("chown -R", f"{found.st_uid}:{found.st_gid}", str(directory))
                say(f"the node's user cannot open the files that root writes; before the node starts, run: {remedy}")
