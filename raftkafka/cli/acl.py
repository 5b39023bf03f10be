"""`rk acl`: manage access control lists. Layer 5."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final, TypeVar

import click

from raftkafka.cli.admin import admin_of
from raftkafka.cli.options import bootstrap_option, json_option, node_option, timeout_option
from raftkafka.cli.output import as_json, line, table

if TYPE_CHECKING:
    from raftkafka.model.rights import AclBinding, AclFilter

Command = TypeVar("Command", bound=Callable[..., Any])

_OPERATIONS: Final = (
    "all",
    "read",
    "write",
    "create",
    "delete",
    "alter",
    "describe",
    "cluster-action",
    "describe-configs",
    "alter-configs",
    "idempotent-write",
)


def _resources(command: Command) -> Command:
    for option in (
        click.option("--cluster", is_flag=True, help="The cluster itself."),
        click.option("--transactional-id", metavar="ID", help="A transactional id."),
        click.option("--group", metavar="GROUP", help="A consumer group."),
        click.option("--topic", metavar="TOPIC", help="A topic; * is every topic."),
        click.option("--prefixed", is_flag=True, help="Treat the given names as prefixes."),
        click.option("--host", metavar="ADDRESS", help="Only from this IP address, or this network in CIDR notation."),
        click.option("--user", metavar="NAME", help="The user; * is every user, CN=NAME the owner of a certificate."),
    ):
        command = option(command)
    return command


@click.group(no_args_is_help=True)
def acl() -> None:
    """Show and change access control lists."""


def _adding(word: str) -> Callable[[Command], Command]:
    def options(command: Command) -> Command:
        for option in (
            click.argument(
                "operations", metavar="OPERATION...", nargs=-1, required=True, type=click.Choice(_OPERATIONS)
            ),
            _resources,
            node_option,
            bootstrap_option,
            timeout_option,
        ):
            command = option(command)
        return command

    return options


@acl.command()
@_adding("allow")
def allow(operations: Sequence[str], **given: Any) -> None:
    """Allow OPERATION... on the given resources.

    To produce, a user needs write on the topic; to consume, read on the topic and on the group.
    """
    _add(operations, "ALLOW", given)


@acl.command()
@_adding("deny")
def deny(operations: Sequence[str], **given: Any) -> None:
    """Deny OPERATION... on the given resources. Deny takes precedence over allow."""
    _add(operations, "DENY", given)


def _add(operations: Sequence[str], permission: str, given: dict[str, Any]) -> None:
    from raftkafka.cli.session import run
    from raftkafka.model.rights import ANYWHERE, USER_PREFIX, AclBinding, AclOperation, AclPermission, PatternType

    if given["user"] is None:
        raise click.UsageError("name the --user; * is every user")
    resources = list(_named(given))
    if not resources:
        raise click.UsageError("name a resource with --topic, --group, --transactional-id or --cluster")
    acls = [
        AclBinding(
            resource_type=kind,
            resource_name=name,
            pattern_type=PatternType.PREFIXED if given["prefixed"] else PatternType.LITERAL,
            principal=f"{USER_PREFIX}{given['user']}",
            host=given["host"] or ANYWHERE,
            operation=AclOperation[each.upper().replace("-", "_")],
            permission_type=AclPermission[permission],
        )
        for kind, name in resources
        for each in operations
    ]

    async def ask() -> None:
        async with admin_of(
            given["bootstrap_server"], given["timeout_ms"], server_properties=given["server_properties"]
        ) as admin:
            await admin.create_acls(acls)

    run(ask())
    for each in acls:
        line(sentence(each))


@acl.command("list")
@_resources
@node_option
@bootstrap_option
@timeout_option
@json_option
def list_(json: bool, **given: Any) -> None:
    """Show access control lists, filtered by the options."""
    from raftkafka.cli.session import run

    async def ask() -> list[AclBinding]:
        async with admin_of(
            given["bootstrap_server"], given["timeout_ms"], server_properties=given["server_properties"]
        ) as admin:
            return [each for wanted in _filters(given) for each in await admin.describe_acls(wanted)]

    _show(run(ask()), json=json)


@acl.command()
@click.option("--all", "everything", is_flag=True, help="Remove all lists; required if no filter is given.")
@_resources
@node_option
@bootstrap_option
@timeout_option
@json_option
def remove(everything: bool, json: bool, **given: Any) -> None:
    """Remove the access control lists that match the options."""
    from raftkafka.cli.session import run

    if not everything and given["user"] is None and given["host"] is None and not list(_named(given)):
        raise click.UsageError("this would remove all access control lists: add a filter or --all")

    async def ask() -> list[AclBinding]:
        async with admin_of(
            given["bootstrap_server"], given["timeout_ms"], server_properties=given["server_properties"]
        ) as admin:
            return await admin.delete_acls(_filters(given))

    _show(run(ask()), json=json)


def _named(given: dict[str, Any]) -> Iterator[tuple[int, str]]:
    from raftkafka.model.rights import CLUSTER_NAME, AclResourceType

    for option, kind in (
        ("topic", AclResourceType.TOPIC),
        ("group", AclResourceType.GROUP),
        ("transactional_id", AclResourceType.TRANSACTIONAL_ID),
    ):
        if given[option] is not None:
            yield kind, given[option]
    if given["cluster"]:
        yield AclResourceType.CLUSTER, CLUSTER_NAME


def _filters(given: dict[str, Any]) -> list[AclFilter]:
    from raftkafka.model.rights import USER_PREFIX, AclFilter, AclResourceType, PatternType

    who = None if given["user"] is None else f"{USER_PREFIX}{given['user']}"
    pattern = PatternType.PREFIXED if given["prefixed"] else PatternType.ANY
    resources: list[tuple[int, str | None]] = [*_named(given)]
    return [
        AclFilter(resource_type=kind, resource_name=name, pattern_type=pattern, principal=who, host=given["host"])
        for kind, name in resources or [(AclResourceType.ANY, None)]
    ]


def _show(acls: Sequence[AclBinding], *, json: bool) -> None:
    from raftkafka.model.rights import AclOperation, AclPermission, AclResourceType, PatternType

    rows = sorted(
        (
            each.principal,
            AclPermission(each.permission_type).name.lower(),
            AclOperation(each.operation).name.lower().replace("_", "-"),
            AclResourceType(each.resource_type).name.lower().replace("_", "-"),
            each.resource_name,
            PatternType(each.pattern_type).name.lower(),
            each.host,
        )
        for each in acls
    )
    if json:
        keys = ("principal", "permission", "operation", "resource_type", "resource_name", "pattern", "host")
        as_json({"acls": [dict(zip(keys, row, strict=True)) for row in rows]})
    elif rows:
        table(("PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST"), rows)
    else:
        line("There are no access control lists.")


def sentence(acl: AclBinding) -> str:
    from raftkafka.model.rights import ANYWHERE, AclOperation, AclPermission, AclResourceType, PatternType

    verb = "may" if acl.permission_type == AclPermission.ALLOW else "may not"
    what = AclOperation(acl.operation).name.lower().replace("_", "-")
    kind = AclResourceType(acl.resource_type).name.lower().replace("_", "-")
    name = f"{acl.resource_name}*" if acl.pattern_type == PatternType.PREFIXED else acl.resource_name
    where = "" if acl.host == ANYWHERE else f", from {acl.host}"
    return f"{acl.principal} {verb} {what} {kind} {name}{where}"
