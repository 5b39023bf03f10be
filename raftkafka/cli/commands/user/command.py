"""`rk user`: manage password logins."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from raftkafka._input_files import SECRETS, STDIN, read_argument, read_bounded, read_typed_line
from raftkafka.cli.admin import with_admin
from raftkafka.cli.options import bootstrap_option, cluster_options, node_option, timeout_option, warn_of_principal
from raftkafka.cli.questions import confirm_deletion, yes_option
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.operations.terminal.output import as_json, line, say, table

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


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

    async def store(admin: Admin) -> list[str]:
        inherited = await _access(admin, name) if await _is_new(admin, name) else []
        await admin.set_password(name, password)
        return inherited

    inherited = with_admin(bootstrap_server, timeout_ms, store, server_properties)
    line(f"user {name} can log in")
    for each in inherited:
        say(f"the new user gets {each}")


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
    """Delete a user's password, and close the user's connections.

    Its ACLs and quotas stay, and are listed. The last administrator cannot be deleted.
    """

    async def delete_it(admin: Admin) -> list[str]:
        left = await _access(admin, name)
        await admin.delete_user(name)
        return left

    confirm_deletion([f"user {name} with its password"], bootstrap_server, timeout_ms, server_properties)
    left = with_admin(bootstrap_server, timeout_ms, delete_it, server_properties)
    line(f"user {name} is deleted")
    for each in left:
        say(f"a later user of this name would get {each}")
    if left:
        say(f"remove them with `{shell_command('rk acl remove', user=name)}` and `rk config delete`")


async def _is_new(admin: Admin, name: str) -> bool:
    """False if the caller may not describe users."""
    try:
        (found,) = await admin.describe_user_scram_credentials([name])
    except ApiError as error:
        if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            raise
        return False
    return found.error_code is ErrorCode.RESOURCE_NOT_FOUND


async def _access(admin: Admin, name: str) -> list[str]:
    """A phrase for each ACL and quota that names the user."""
    from raftkafka.client.admin.user_access import access_of
    from raftkafka.operations.access_text import entity_text, sentence

    access = await access_of(admin, name)
    phrases = [f"the ACL: {sentence(each)}" for each in access.acls or ()]
    phrases += [f"the quota of {entity_text(each.entity)}" for each in access.quotas or ()]
    hidden = [kind for kind, rows in (("ACLs", access.acls), ("quotas", access.quotas)) if rows is None]
    return [*phrases, *[f"any {kind} of this name, which you may not list" for kind in hidden]]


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
