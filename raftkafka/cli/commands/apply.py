"""`rk apply`: make a cluster match a cluster file."""

from __future__ import annotations

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from raftkafka._input_files import LISTS, name_of, read_argument, within_memory
from raftkafka.cli.options import bootstrap_option, json_option, node_option, timeout_option
from raftkafka.cli.questions import ask_to_delete, will_ask, yes_option
from raftkafka.operations.terminal.ending import FAILED
from raftkafka.operations.terminal.output import counted, say

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.operations.cluster_file.plan.changes import Change

DRIFTED: Final = 3


@click.command()
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True))
@click.option("--dry-run", is_flag=True, help="Check everything and print the difference, but change nothing.")
@click.option("--check", is_flag=True, help="Only compare, and exit with 3 if the cluster differs from the file.")
@click.option(
    "--keep-unlisted",
    is_flag=True,
    help="Keep what the file does not list, even single configs, quota keys and SCRAM mechanisms. It cannot be "
    "combined with --allow-deletion, --allow-topic-deletion or --allow-removed-denials.",
)
@click.option("--allow-deletion", is_flag=True, help="Delete unlisted users, ACLs, quotas and group configs.")
@click.option("--allow-topic-deletion", is_flag=True, help="Delete unlisted topics with all their records.")
@click.option("--allow-removed-denials", is_flag=True, help="Remove ACLs although a user may gain access.")
@click.option(
    "--allow-shorter-retention",
    is_flag=True,
    help="Change configs so that records are deleted sooner, or get no dead letters.",
)
@click.option(
    "--allow-lockout", is_flag=True, help="Continue although you may lose your own login, permissions or connection."
)
@click.option(
    "--password-dir",
    type=click.Path(path_type=Path, file_okay=False, exists=True),
    help="A directory with a password file, named after the user, for each user with neither password-file nor password-env.",
)
@click.option(
    "--reset-password", metavar="USER", multiple=True, help="Set a password even if it matches. May be repeated."
)
@yes_option
@node_option
@bootstrap_option
@timeout_option
@json_option
def apply(
    file: str,
    dry_run: bool,
    check: bool,
    keep_unlisted: bool,
    password_dir: Path | None,
    reset_password: Sequence[str],
    server_properties: str | None,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
    **flags: bool,
) -> int:
    """Make the cluster match a YAML file, as rk export prints it.

    FILE may be - for stdin. The whole file is checked first: after a mistake, or if an --allow option is missing,
    nothing changes. A section that the file lacks is left alone, and so is everything outside the file's scope.

    --dry-run exits with 1 if a real run would be refused. --check needs no --allow option. Unlike --dry-run, it does
    not ask the brokers whether they would accept a change.

    A password is set unless it matches for all of the user's mechanisms. Comparing it needs ALTER on the cluster. A
    password file or variable that cannot be read is a mistake, except with --check.

    --allow-shorter-retention is needed to lower retention.ms, retention.bytes, their local forms, delete.retention.ms
    or min.compaction.lag.ms. It is also needed to add a cleanup.policy, to take a group out of retention.share.groups,
    and to switch off tiering, dead letters or their copies of records. The command compares the values in force on each
    broker, and assumes the worst default for a broker that does not answer.

    --allow-lockout is needed to delete your own user, to lose a permission that this command needs, or to give yourself
    a connection_creation_rate of 0 or a request_percentage below 0.1. The command does not know the user behind a
    certificate or token, nor the address that the brokers see. It therefore needs the option if any user or address
    that could be yours loses a permission. It checks connection rates for its local address, which NAT may change.

    An entry outside the file's scope is a mistake, and the prefixes of a scope have no wildcards. A prefixed ACL counts
    by its prefix. So an ACL for the prefix "sh" is outside the scope "shop.", although it applies there.

    The operations of an ACL may have any letter case, as in DESCRIBE_CONFIGS or DescribeConfigs, and "*" needs its
    quotes. Kafka's resource types delegation-token and user are accepted too.

    Some configs that workers set, such as a group's dead-letter topic, change only if the file names them. To remove
    one, use rk config delete.

    The command prints up to 100 mistakes. It needs a controller, fails while the whole cluster is being restored, and
    refuses ACLs if the cluster has no authorizer.
    """
    from raftkafka.cli.current_admin import with_current_admin
    from raftkafka.operations.cluster_file.applying import Options, apply_contents
    from raftkafka.operations.cluster_file.contents import MistakesError, WrongFileError
    from raftkafka.operations.cluster_file.passwords import Passwords
    from raftkafka.operations.cluster_file.plan.changes import Guard
    from raftkafka.operations.cluster_file.reading import read

    allowed = {Guard("--" + name.replace("_", "-")) for name, is_given in flags.items() if is_given}
    if keep_unlisted:
        for guard in (Guard.DELETION, Guard.TOPIC_DELETION, Guard.REMOVED_DENIAL):
            if guard in allowed:
                raise click.UsageError(f"choose one of --keep-unlisted and {guard.value}")
    options = Options(
        dry_run=dry_run,
        only_compares=check,
        as_json=json,
        allowed=allowed,
        keeps_unlisted=keep_unlisted,
        resets=reset_password,
        passwords=Passwords(base=Path(file).parent, directory=password_dir, environment=os.environ),
        confirm=partial(_confirm, bootstrap_server, timeout_ms, server_properties) if will_ask() else None,
    )
    try:
        wanted = within_memory(name_of(file), lambda: read(read_argument(file, LISTS)))
        call = partial(apply_contents, wanted, options)
        has_drifted = with_current_admin(bootstrap_server, timeout_ms, server_properties, call)
    except WrongFileError as error:
        say(f"{name_of(file)}: {error.mistakes[0].text}")
        return FAILED
    except MistakesError as error:
        for line, text in error.mistakes:
            say(f"{file}:{line}: {text}" if line else f"{file}: {text}")
        say(f"nothing was changed because of {counted(len(error.mistakes), 'mistake')}")
        return FAILED
    return DRIFTED if check and has_drifted else 0


async def _confirm(
    bootstrap_server: str, timeout_ms: int, server_properties: str | None, admin: Admin, changes: Sequence[Change]
) -> None:
    """Ask about the changes that delete something, or let retention do so."""
    from raftkafka.cli.admin import client_of
    from raftkafka.cli.commands.topic.losses import of_topics
    from raftkafka.operations.cluster_file.plan.changes import Guard, Step

    topics = [each.row for each in changes if each.step is Step.DELETE_TOPICS]
    losses = await of_topics(admin, topics) if topics else []
    for each in changes:
        if why := each.needs.get(Guard.SHORTER_RETENTION):
            losses.append(f"older records of {each.text[2:]}: {why}")
        elif each.needs.keys() & {Guard.DELETION, Guard.REMOVED_DENIAL}:
            losses.append(each.text[2:] if each.text.startswith("-") else f"parts of {each.text[2:]}")
    servers, _ = client_of(bootstrap_server, timeout_ms, server_properties=server_properties)
    await ask_to_delete(losses, servers)
