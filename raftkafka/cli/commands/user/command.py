"""`rk user`: manage password logins."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from raftkafka._input_files import SECRETS, STDIN, read_argument, read_bounded, read_typed_line
from raftkafka.cli.admin import with_admin
from raftkafka.cli.options import bootstrap_option, cluster_options, node_option, timeout_option, warn_of_principal
from raftkafka.cli.questions import confirm_deletion, yes_option
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.terminal.output import as_json, line, say, table


@click.group(no_args_is_help=True)
def user() -> None:
    """Manage users that log in with a password."""


@user.command("set")
@click.argument("name")
@click.option(
    "--password-file",
    type=click.Path(path_type=Path, dir_okay=False, exists=True),
    help="Read the password from the first line of this file.  [default: prompt, or read stdin]",
)
@node_option
@bootstrap_option
@timeout_option
def set_(
    name: str, password_file: Path | None, server_properties: str | None, bootstrap_server: str, timeout_ms: int
) -> None:
    """Create a user or change a user's password."""
    warn_of_principal(name)
    password = _password(password_file)

    with_admin(bootstrap_server, timeout_ms, lambda admin: admin.set_password(name, password), server_properties)
    line(f"user {name} can log in")


@user.command("list")
@node_option
@cluster_options
def list_(server_properties: str | None, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """List users that have a password."""
    from raftkafka.model.rights import ScramMechanism

    found = with_admin(bootstrap_server, timeout_ms, lambda it: it.describe_user_scram_credentials(), server_properties)
    users = {each.user: [ScramMechanism(info.mechanism).sasl_name for info in each.credential_infos] for each in found}
    if json:
        as_json({"users": [{"name": name, "mechanisms": mechanisms} for name, mechanisms in users.items()]})
    else:
        table(("USER", "MECHANISMS"), [(name, ", ".join(mechanisms)) for name, mechanisms in users.items()])


@user.command()
@click.argument("name")
@yes_option
@node_option
@bootstrap_option
@timeout_option
def delete(name: str, server_properties: str | None, bootstrap_server: str, timeout_ms: int) -> None:
    """Delete a user's password, and close the user's connections."""
    confirm_deletion([f"user {name} with its password"], bootstrap_server, timeout_ms, server_properties)
    with_admin(bootstrap_server, timeout_ms, lambda admin: admin.delete_user(name), server_properties)
    line(f"user {name} is deleted")


def _password(file: Path | None) -> str:
    from raftkafka.model.text_files import wide_encoding

    if file is not None:
        password = _first_line(read_bounded(file, SECRETS), str(file))
    elif sys.stdin.isatty():
        password = click.prompt("Password", hide_input=True, confirmation_prompt=True, err=True)
    else:
        first = read_typed_line()
        # The writer need not close the pipe, unless a line feed has several bytes.
        rest = read_argument("-", SECRETS) if wide_encoding(first) else b""
        password = _first_line(first + rest, STDIN)
    if not password:
        raise click.UsageError("the password is empty")
    return password


def _first_line(content: bytes, source: str) -> str:
    from raftkafka.model.text_files import decode

    try:
        password = decode(content).password()
    except ValueError as error:
        raise ConfigurationError(f"{source} {error}") from None
    if password and content.startswith("\ufeff".encode()):
        # Release 0.4.0 stored this mark, and a client that reads the same file may still send it.
        say(f"{source} begins with a byte-order mark, which is not stored: clients must send the password without it")
    return password
