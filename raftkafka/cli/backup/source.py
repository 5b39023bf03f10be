"""The options that say where a backup is. Layer 5. Files are read on this machine, so a request refers to none."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Final

import click

from raftkafka.cli.options import Command, cluster_options
from raftkafka.model.api.backup import BackupSource, StoreAccess
from raftkafka.model.errors import ConfigurationError

_STORE: Final = "object.store."


def not_empty(context: click.Context, parameter: click.Parameter, value: str | None) -> str:
    """An unset shell variable must not select the default, which may be another backup or all topics."""
    if value == "":
        raise click.BadParameter("must not be empty")
    return value or ""


def source_options(command: Command) -> Command:
    """The arguments of `source_of`, and `cluster_options`."""
    command = cluster_options(command)
    for names, metavar, text in (
        (("--cluster",), "ID", "The cluster whose backup is meant, if the store has several."),
        (
            ("--from-config", "path"),
            "FILE",
            "object.store.* keys, as in a node's properties. It is read on this machine.",
        ),
        (("--from", "url"), "URL", "The store, or a directory.  [default: object.store.url of FILE, or of the nodes]"),
    ):
        command = click.option(*names, metavar=metavar, callback=not_empty, help=text)(command)
    return command


def source_of(url: str, path: str, cluster: str) -> BackupSource:
    """Raises ConfigurationError and OSError."""
    if url and not re.match(r"\w+:", url):
        url = f"file://{os.path.abspath(url)}"
    if not path:
        return BackupSource(url=url, cluster=cluster)
    from raftkafka.cli.scripts.settings import read_file
    from raftkafka.cli.security import client_properties
    from raftkafka.model.settings.keys.tiering import KEYS
    from raftkafka.model.text_files import text_of

    given, known = client_properties(read_file(path)), {each.name for each in KEYS}
    if not (keys := [each for each in given.untaken if each.startswith(_STORE)]):
        raise ConfigurationError(f"{path}: has no {_STORE}* key")
    if unknown := [each for each in keys if each not in known]:
        raise given.error(unknown[0], "is not a setting")

    def value(name: str) -> str:
        return given.take(_STORE + name) or ""

    def content(name: str) -> str:
        try:
            text = value(name) and text_of(Path(value(name)).read_bytes()).strip()
        except ValueError as error:
            raise given.error(_STORE + name, f"{value(name)} {error}") from None
        except OSError as error:
            raise given.error(_STORE + name, f"{value(name)} cannot be read: {error.strerror}") from None
        if value(name) and not text:
            raise given.error(_STORE + name, f"{value(name)} is empty")
        return text

    access = StoreAccess(
        endpoint=value("endpoint"),
        region=value("region"),
        account=value("account"),
        access_key=value("access.key"),
        secret_key=value("secret.key") or content("secret.key.file"),
        authorities=content("ca.file"),
    )
    return BackupSource(url=url or value("url"), cluster=cluster, access=None if access == StoreAccess() else access)
