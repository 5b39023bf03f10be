"""`kafka-acls.sh`, with the options and output of Kafka's AclCommand."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka._input_files import read_typed_line
from raftkafka.model.rights import (
    ANY_NAME,
    ANYWHERE,
    CLUSTER_NAME,
    AclBinding,
    AclFilter,
    AclOperation,
    AclPermission,
    AclResourceType,
    PatternType,
)
from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, ZOOKEEPER, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import one_line, warn

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

TOOL: Final = tool(
    "kafka-acls.sh",
    "Shows and changes access control lists.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    ZOOKEEPER,
    Option("bootstrap-controller", "Not supported: every node is a broker and answers --bootstrap-server.", "servers"),
    Option("add", "Create access control lists."),
    Option("remove", "Delete access control lists."),
    Option("list", "Show the lists of a resource, or all; with --principal those of one principal."),
    Option("topic", "A topic; * is every topic.", "topic"),
    Option("group", "A consumer group; * is every group.", "group"),
    Option("transactional-id", "A transactional id; * is every id.", "transactional-id"),
    Option("delegation-token", "A delegation token.", "delegation-token"),
    Option("user-principal", "The user whose delegation tokens the entry covers.", "user-principal"),
    Option("cluster", "The cluster itself."),
    Option(
        "resource-pattern-type", "literal (the default), prefixed; when listing or removing also any, match.", "type"
    ),
    Option("allow-principal", "The principal to allow, such as User:alice; User:* is every user.", "allow-principal"),
    Option("deny-principal", "The principal to deny, in the same form.", "deny-principal"),
    Option("allow-host", "The client address for --allow-principal; default: every address.", "allow-host"),
    Option("deny-host", "The client address for --deny-principal; default: every address.", "deny-host"),
    Option("principal", "With --list: only the lists of this principal.", "principal"),
    Option("operation", "The operation, such as Read; the default is All.", "operation"),
    Option("producer", "WRITE, DESCRIBE and CREATE on the topic, as a producer needs them."),
    Option("consumer", "READ and DESCRIBE on the topic, READ on the group, as a consumer needs them."),
    Option("idempotent", "With --producer: IDEMPOTENT_WRITE on the cluster."),
    Option("force", "Do not ask for confirmation."),
)
_RESOURCES: Final = {
    "topic": AclResourceType.TOPIC,
    "group": AclResourceType.GROUP,
    "transactional-id": AclResourceType.TRANSACTIONAL_ID,
    "delegation-token": AclResourceType.DELEGATION_TOKEN,
    "user-principal": AclResourceType.USER,
}
_OPERATIONS: Final = {each.name.replace("_", "").lower(): each for each in tuple(AclOperation)[2:]}
_Resource = tuple[int, str, int]
"""Type, name, pattern."""


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError
    from raftkafka.operations.kafka_scripts.admin import admin_of

    _check(parsed)
    # Report usage errors before connecting.
    wanted = dict(_acls(parsed)) if not parsed.has("list") else {}

    async def act() -> None:
        async with admin_of(parsed) as admin:
            if parsed.has("add"):
                for resource, acls in wanted.items():
                    await _add(admin, resource, acls)
            elif parsed.has("remove"):
                await _remove(admin, parsed, wanted)
            else:
                await _list(admin, parsed)

    try:
        run_async(act())
    except ApiError as error:
        sys.stderr.write(f"Error while executing ACL command: {error}\n")
        return 1
    return 0


def _check(parsed: Parsed) -> None:
    """As AclCommandOptions.checkArgs. Raises UsageError."""
    if parsed.has("bootstrap-controller"):
        raise UsageError("--bootstrap-controller is not supported: name a broker with --bootstrap-server")
    if not parsed.has("bootstrap-server"):
        raise UsageError("One of --bootstrap-server or --bootstrap-controller must be specified")
    if sum(map(parsed.has, ("add", "remove", "list"))) != 1:
        raise UsageError("Command must include exactly one action: --list, --add, --remove.")
    if parsed.has("list"):
        for name in ("producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"):
            parsed.check_apart("list", (name,))
    elif parsed.has("principal"):
        raise UsageError("The --principal option is only available if --list is set")
    conveniences = parsed.has("producer") or parsed.has("consumer")
    if conveniences:
        for name in ("operation", "deny-principal", "deny-host"):
            if parsed.has(name):
                raise UsageError(f'Option "[{name}]" can\'t be used with --producer or --consumer')
    if parsed.has("producer") and not parsed.has("topic"):
        raise UsageError("With --producer you must specify a --topic")
    if parsed.has("idempotent") and not parsed.has("producer"):
        raise UsageError("The --idempotent option is only available if --producer is set")
    has_strays = not parsed.has("producer") and (parsed.has("cluster") or parsed.has("transactional-id"))
    if parsed.has("consumer") and (has_strays or not (parsed.has("topic") and parsed.has("group"))):
        raise UsageError(
            "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified."
        )
    if parsed.has("add") and not (parsed.has("allow-principal") or parsed.has("deny-principal")):
        raise UsageError("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")


def _pattern_type(parsed: Parsed) -> PatternType:
    text = parsed.text("resource-pattern-type") or "literal"
    known = {"literal": PatternType.LITERAL, "prefixed": PatternType.PREFIXED}
    if not parsed.has("add"):
        known |= {"any": PatternType.ANY, "match": PatternType.MATCH}
    found = known.get(text.lower())
    if found is None:
        raise UsageError(f"A '--resource-pattern-type' value of '{text}' is not valid here: {', '.join(known)}")
    return found


def _resources(parsed: Parsed) -> list[_Resource]:
    pattern = _pattern_type(parsed)
    found = [
        (int(kind), name.strip(), int(pattern)) for option, kind in _RESOURCES.items() for name in parsed.many(option)
    ]
    if parsed.has("cluster") or parsed.has("idempotent"):
        found.append((AclResourceType.CLUSTER, CLUSTER_NAME, PatternType.LITERAL))
    if not found and not parsed.has("list"):
        raise UsageError(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --transactional-id <id>"
        )
    return found


def _acls(parsed: Parsed) -> Iterator[tuple[_Resource, list[AclBinding]]]:
    """The ACLs to add or remove, by resource. Raises UsageError."""
    who = list(_who(parsed))
    for resource in _resources(parsed):
        kind, name, pattern = resource
        if who and not _operations(parsed, kind):
            # An empty list would remove the entries of every principal.
            warn(f"{_pattern(resource)} is ignored: the chosen role needs no permission on it")
            continue
        yield (
            resource,
            [
                AclBinding(
                    resource_type=kind,
                    resource_name=name,
                    pattern_type=pattern,
                    principal=principal,
                    host=host,
                    operation=operation,
                    permission_type=permission,
                )
                for permission, principal, host in who
                for operation in _operations(parsed, kind)
            ],
        )


def _who(parsed: Parsed) -> Iterator[tuple[int, str, str]]:
    for word, permission in (("allow", AclPermission.ALLOW), ("deny", AclPermission.DENY)):
        for principal in parsed.many(f"{word}-principal"):
            if ":" not in principal:
                raise UsageError(f"expected a string in format principalType:principalName but got {principal}")
            for host in parsed.many(f"{word}-host") or (ANYWHERE,):
                yield permission, principal.strip(), host.strip()


def _operations(parsed: Parsed, kind: int) -> Sequence[AclOperation]:
    if not (parsed.has("producer") or parsed.has("consumer")):
        return [_operation(each) for each in parsed.many("operation")] or [AclOperation.ALL]
    found: dict[AclOperation, None] = {}
    if parsed.has("producer"):
        found |= dict.fromkeys(
            {
                AclResourceType.TOPIC: (AclOperation.WRITE, AclOperation.DESCRIBE, AclOperation.CREATE),
                AclResourceType.TRANSACTIONAL_ID: (AclOperation.WRITE, AclOperation.DESCRIBE),
                AclResourceType.CLUSTER: (AclOperation.IDEMPOTENT_WRITE,),
            }.get(AclResourceType(kind), ())
        )
    if parsed.has("consumer"):
        found |= dict.fromkeys(
            {
                AclResourceType.TOPIC: (AclOperation.READ, AclOperation.DESCRIBE),
                AclResourceType.GROUP: (AclOperation.READ,),
            }.get(AclResourceType(kind), ())
        )
    return list(found)


def _operation(text: str) -> AclOperation:
    found = _OPERATIONS.get(text.strip().replace("_", "").lower())
    if found is None:
        raise UsageError(f"operation {text} is not one of {', '.join(each.name for each in _OPERATIONS.values())}")
    return found


async def _add(admin: Admin, resource: _Resource, acls: Sequence[AclBinding]) -> None:
    kind, name, pattern = resource
    there = await admin.describe_acls(AclFilter(resource_type=kind, resource_name=name, pattern_type=pattern))
    for each in acls:
        if each in there:
            sys.stdout.write(f"AclBinding (pattern={_pattern(resource)}, entry={_entry(each)}) already exists.\n")
    if new := [each for each in acls if each not in there]:
        sys.stdout.write(f"Adding ACLs for resource `{_pattern(resource)}`: \n {_lines(new)}\n\n")
        await admin.create_acls(new)


async def _remove(admin: Admin, parsed: Parsed, wanted: dict[_Resource, list[AclBinding]]) -> None:
    for resource, acls in wanted.items():
        kind, name, pattern = resource
        if acls:
            question = f"Are you sure you want to remove ACLs: \n {_lines(acls)}\n from resource filter `{_pattern(resource)}`? (y/n)"
            filters = [
                AclFilter(
                    resource_type=kind,
                    resource_name=name,
                    pattern_type=pattern,
                    principal=each.principal,
                    host=each.host,
                    operation=each.operation,
                    permission_type=each.permission_type,
                )
                for each in acls
            ]
        else:
            question = f"Are you sure you want to delete all ACLs for resource filter `{_pattern(resource)}`? (y/n)"
            filters = [AclFilter(resource_type=kind, resource_name=name, pattern_type=pattern)]
        if parsed.has("force") or _is_confirmed(question):
            await admin.delete_acls(filters)


def _is_confirmed(question: str) -> bool:
    sys.stdout.write(question + "\n")
    sys.stdout.flush()
    return read_typed_line().strip().lower() == b"y"


async def _list(admin: Admin, parsed: Parsed) -> None:
    resources = _resources(parsed)
    filters = [
        AclFilter(resource_type=kind, resource_name=name, pattern_type=pattern) for kind, name, pattern in resources
    ]
    found = dict.fromkeys([acl for each in filters or [AclFilter()] for acl in await admin.describe_acls(each)])
    if principals := parsed.many("principal"):
        for principal in principals:
            sys.stdout.write(f"ACLs for principal `{principal}`\n")
            _print(each for each in found if each.principal == principal)
    else:
        _print(found)


def _print(acls: Iterable[AclBinding]) -> None:
    of: dict[_Resource, list[AclBinding]] = {}
    for each in acls:
        of.setdefault((each.resource_type, each.resource_name, each.pattern_type), []).append(each)
    for resource, some in of.items():
        sys.stdout.write(f"Current ACLs for resource `{_pattern(resource)}`:\n{_lines(some)}\n\n")


def _pattern(resource: _Resource) -> str:
    kind, name, pattern = resource
    return f"ResourcePattern(resourceType={AclResourceType(kind).name}, name={one_line(name or ANY_NAME)}, patternType={PatternType(pattern).name})"


def _lines(acls: Iterable[AclBinding]) -> str:
    return "\n".join([f"\t{_entry(each)}" for each in acls])


def _entry(acl: AclBinding) -> str:
    return (
        f"(principal={one_line(acl.principal)}, host={one_line(acl.host)}, operation={AclOperation(acl.operation).name}, "
        f"permissionType={AclPermission(acl.permission_type).name})"
    )
