"""`rk config`: topic, group and broker configs, and client quotas."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

import click

from raftkafka.cli.admin import admin_of, with_admin
from raftkafka.cli.commands.config.late_uploads import warn_of_late_uploads
from raftkafka.cli.options import cluster_options, node_option
from raftkafka.cli.questions import confirm_deletion, will_ask, yes_option
from raftkafka.operations.terminal.output import as_json, line, say, table

if TYPE_CHECKING:
    from raftkafka.cli.commands.config.target import Target
    from raftkafka.client.admin.admin import Admin
    from raftkafka.model.api.configs import DescribedConfig
    from raftkafka.model.api.quotas import DescribedQuota


SOURCES: Final = {1: "topic", 2: "broker", 3: "all brokers", 4: "file", 5: "default", 6: "logger", 8: "group"}


def _target_options[Command: Callable[..., Any]](command: Command) -> Command:
    for option in (
        click.option("--default-ip", is_flag=True, help="The default quota of addresses."),
        click.option("--ip", metavar="ADDRESS", help="The quota of an address: connection_creation_rate, per second."),
        click.option("--default-client-id", is_flag=True, help="The default quota of client ids."),
        click.option("--client-id", metavar="NAME", help="The quota of a client id; with --user, for that user only."),
        click.option("--default-user", is_flag=True, help="The default quota of users."),
        click.option("--user", metavar="NAME", help="The quota of a user."),
        click.option("--broker-logger", metavar="ID", type=click.IntRange(min=0), help="The log levels of a broker."),
        click.option("--all-brokers", is_flag=True, help="The default of all brokers."),
        click.option("--broker", metavar="ID", type=click.IntRange(min=0), help="A broker."),
        click.option("--group", metavar="GROUP", help="A consumer group or share group, which need not exist."),
        click.option("--topic", metavar="TOPIC", help="A topic."),
    ):
        command = option(command)
    return command


@click.group(no_args_is_help=True)
def config() -> None:
    """Describe, set and delete configs of topics, groups and brokers, log levels, and quotas of clients."""


@config.command()
@_target_options
@click.option("--all", "everything", is_flag=True, help="For a topic, group or broker, also show default values.")
@node_option
@cluster_options
def describe(
    everything: bool, server_properties: str | None, bootstrap_server: str, timeout_ms: int, json: bool, **target: Any
) -> None:
    """Show configs with their sources, or quotas.

    For a topic, group or broker, shows the non-default configs, or every config with --all. Without a target, shows all
    client quotas.
    """
    from raftkafka.cli.commands.config.target import target_of
    from raftkafka.operations.terminal.session import run

    wanted = target_of(**target, needed=False)
    if wanted is None or wanted.is_client:
        if everything:
            say("--all has no effect on quotas")
        _show_quotas(run(_quotas(wanted, bootstrap_server, timeout_ms, server_properties)), json=json)
        return

    async def ask(admin: Admin) -> Sequence[DescribedConfig]:
        resource = wanted.resource
        return (await admin.describe_configs([resource], include_synonyms=True))[resource]

    configs = with_admin(bootstrap_server, timeout_ms, ask, server_properties)
    found = [each for each in configs if everything or each.source != _DEFAULT]
    if json:
        as_json({**wanted.named, "configs": [_document(each) for each in found]})
        return
    rows = [
        (
            each.name,
            "(hidden)" if each.is_sensitive else "" if each.value is None else each.value,
            SOURCES.get(each.source, "unknown"),
            "read-only" if each.read_only else "",
        )
        for each in found
    ]
    if rows:
        table(("CONFIG", "VALUE", "FROM", ""), rows)
    else:
        line(f"Nothing is set for {wanted}; --all shows the defaults.")


@config.command("set")
@click.argument("pairs", metavar="KEY=VALUE...", nargs=-1, required=True)
@_target_options
@click.option("--validate-only", is_flag=True, help="Validate the change without applying it.")
@yes_option
@node_option
@cluster_options
def set_(
    pairs: Sequence[str],
    validate_only: bool,
    server_properties: str | None,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
    **target: Any,
) -> None:
    """Set configs or quotas.

    KEY+=VALUE appends to a list, and KEY-=VALUE removes from it. The quotas are producer_byte_rate and
    consumer_byte_rate (bytes per second per broker), request_percentage (percent of one core) and
    controller_mutation_rate (partitions created or deleted per second). With
    --broker-logger, KEY is a logger and VALUE is TRACE, DEBUG, INFO, WARN, ERROR or FATAL.

    On a terminal, the command asks before a change that deletes records sooner, such as a shorter retention.

    Changes need no restart, and never touch a node's file. Only the broker settings that
    docs/reference/configuration.md marks as dynamic can be set. A log level lasts until its node restarts, and a
    logger without one follows root.
    """
    from raftkafka.cli.commands.config.target import target_of
    from raftkafka.settings.files.hiding import HIDDEN
    from raftkafka.settings.security_keys import is_secret

    wanted = target_of(**target, needed=True)
    assert wanted is not None
    changed = wanted.settings(pairs)
    shown = [f"{key}={HIDDEN}" if is_secret(key := each.partition("=")[0]) else each for each in pairs]
    _alter(wanted, shown, changed, validate_only, bootstrap_server, timeout_ms, json, server_properties, word="Set")
    for remark in wanted.remarks(changed):
        say(remark)


@config.command()
@click.argument("keys", metavar="KEY...", nargs=-1, required=True)
@_target_options
@click.option("--validate-only", is_flag=True, help="Validate the change without applying it.")
@yes_option
@node_option
@cluster_options
def delete(
    keys: Sequence[str],
    validate_only: bool,
    server_properties: str | None,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
    **target: Any,
) -> None:
    """Delete configs or quotas, so that the inherited values apply again.

    Deleting a key that is not set succeeds. A key that can never be set causes a warning.
    """
    from raftkafka.cli.commands.config.target import target_of

    wanted = target_of(**target, needed=True)
    assert wanted is not None
    changes = wanted.deletions(keys)
    _alter(wanted, keys, changes, validate_only, bootstrap_server, timeout_ms, json, server_properties, word="Deleted")
    for key in filter(wanted.is_never_set, keys):
        say(f"{key} cannot be set for {wanted}, so there was nothing to delete: it is unknown or not dynamic")


_DEFAULT: Final = 5


def _alter(
    wanted: Target,
    names: Sequence[str],
    changes: Sequence[Any],
    validate_only: bool,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
    server_properties: str | None,
    *,
    word: str,
) -> None:
    from raftkafka.client.admin.asked_topics import AskedTopics
    from raftkafka.client.admin.config_losses import may_delete, of_changes
    from raftkafka.client.admin.letters_topic import check_letters_topic
    from raftkafka.model.api.configs import ResourceType

    asked = AskedTopics()

    async def look(admin: Admin) -> Sequence[str]:
        if wanted.resource.type is ResourceType.TOPIC:
            await asked.note(admin, [wanted.resource.name])
        return await of_changes(admin, resource=wanted.resource, changes=changes)

    async def change(admin: Admin) -> None:
        await asked.check_same(admin)
        if wanted.is_client:
            await admin.alter_client_quotas([wanted.alteration(changes)], validate_only=validate_only)
        else:
            await check_letters_topic(admin, wanted.resource, changes)
            await admin.alter_configs({wanted.resource: list(changes)}, validate_only=validate_only)
            await warn_of_late_uploads(admin, wanted.resource, changes)

    if will_ask() and not validate_only and not wanted.is_client and may_delete(wanted.resource, changes):
        confirm_deletion(look, bootstrap_server, timeout_ms, server_properties)
    with_admin(bootstrap_server, timeout_ms, change, server_properties)
    if json:
        as_json({**wanted.named, "altered": list(names), "validated_only": validate_only})
        return
    for name in names:
        line(f"{'Dry run: ' if validate_only else ''}{word} {name} for {wanted}.")


async def _quotas(
    wanted: Target | None, bootstrap_server: str, timeout_ms: int, server_properties: str | None
) -> Sequence[DescribedQuota]:
    async with admin_of(bootstrap_server, timeout_ms, server_properties=server_properties) as admin:
        if wanted is None:
            return await admin.describe_client_quotas()
        return await admin.describe_client_quotas(wanted.filters, strict=True)


def _show_quotas(found: Sequence[DescribedQuota], *, json: bool) -> None:
    if json:
        as_json(
            {
                "quotas": [
                    {
                        "entity": [{"type": part.entity_type, "name": part.entity_name} for part in each.entity],
                        "values": {value.key: value.value for value in each.values},
                    }
                    for each in found
                ]
            }
        )
        return
    rows = [
        (
            ", ".join(f"{part.entity_type} {part.entity_name or '(default)'}" for part in each.entity),
            value.key,
            f"{value.value:.15g}",
            "",
        )
        for each in found
        for value in each.values
    ]
    if rows:
        table(("CLIENT", "QUOTA", "VALUE", ""), rows)
    else:
        line("There are no such quotas.")


def _document(config: DescribedConfig) -> dict[str, Any]:
    return {
        "name": config.name,
        "value": config.value,
        "source": SOURCES.get(config.source, "unknown"),
        "read_only": config.read_only,
        "sensitive": config.is_sensitive,
        "synonyms": [
            {"name": each.name, "value": each.value, "source": SOURCES.get(each.source, "unknown")}
            for each in config.synonyms
        ],
    }
