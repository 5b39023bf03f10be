"""`kafka-configs.sh`: describe and alter configs of topics, groups and brokers, and client quotas.

As in Kafka 4.4, --delete-config succeeds for a key that a topic, group or broker has not set, also while that broker is
down. It fails for a quota or SCRAM credential that is not set, and for an unknown logger. With --zookeeper it fails for
every key that is not set, as in Kafka 2.4.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import line, one_line

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.configs import ConfigResource
    from raftkafka.model.api.configs import DescribedConfig
    from raftkafka.model.api.quotas import QuotaEntityPart

_NAMED: Final = {
    "topic": "topics",
    "client": "clients",
    "user": "users",
    "broker": "brokers",
    "broker-logger": "broker-loggers",
    "ip": "ips",
    "group": "groups",
}
_LOGGERS: Final = "broker-loggers"
_DEFAULTS: Final = {
    "client-defaults": "clients",
    "user-defaults": "users",
    "broker-defaults": "brokers",
    "ip-defaults": "ips",
}
_QUOTA_TYPES: Final = {"users": "user", "clients": "client-id", "ips": "ip"}
_QUOTA_TITLES: Final = {"user": "user-principal", "client-id": "client-id", "ip": "ip"}
_ELSEWHERE: Final[dict[str, tuple[str | None, str]]] = {
    "bootstrap-controller": ("controllers", "every node is a broker and answers --bootstrap-server"),
    "client-metrics": ("name", "clients send no metrics to the brokers"),
    "zk-tls-config-file": ("path", "with --zookeeper this tool does not use TLS"),
}
"""Unsupported Kafka options, each with its argument and the reason."""

TOOL: Final = tool(
    "kafka-configs.sh",
    "Shows and changes topic, group and broker configs, log levels, client quotas and SCRAM credentials.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    Option("zookeeper", "DEPRECATED: the ZooKeeper port of nodes that have zookeeper.listener.", "hosts"),
    Option("alter", "Set or delete configs."),
    Option("describe", "Show the configs that are set."),
    Option("all", "Also show the default values of a topic, group or broker."),
    Option("add-config", "Set these configs: 'k1=v1,k2=[v1,v2],k3=v3'.", "k=v,..."),
    Option("add-config-file", "Set the configs in this properties file.", "path"),
    Option("delete-config", "Delete these configs: 'k1,k2'.", "k,..."),
    Option("ip", "Select this IP address.", "ip"),
    Option("ip-defaults", "Select the default for addresses."),
    Option(
        "entity-type",
        "topics, clients, users, brokers, broker-loggers, ips or groups; users and clients can be combined.",
        "type",
    ),
    Option("entity-name", "Select this topic, group, client id, user or broker id.", "name"),
    Option("entity-default", "Select the default for the entity type."),
    Option("topic", "Select this topic.", "topic"),
    Option("group", "Select this group.", "group"),
    Option("client", "Select this client id.", "client"),
    Option("user", "Select this user.", "user"),
    Option("broker", "Select this broker id.", "id"),
    Option("broker-logger", "Select the loggers of this broker id.", "id"),
    Option("client-defaults", "Select the default for client ids."),
    Option("user-defaults", "Select the default for users."),
    Option("broker-defaults", "Select the default for brokers."),
    *(Option(name, f"Not supported: {reason}.", argument) for name, (argument, reason) in _ELSEWHERE.items()),
    Option("force", "Ignored: this script never prompts."),
    takes_zookeeper=True,
)


@frozen
class _Entity:
    """`names` pair with `types`. An empty name selects the default entity; a missing name selects all."""

    types: tuple[str, ...]
    names: tuple[str, ...]


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.operations.kafka_scripts.admin import admin_of

    entity = _checked(parsed)
    changes = _changes(parsed) if parsed.has("alter") else {}
    if entity.types == ("users",):
        from raftkafka.operations.kafka_scripts.configs import scram

        scram.check(changes)

    if parsed.has("zookeeper"):
        from raftkafka.operations.kafka_scripts.configs.zookeeper import alter, describe, entity_of

        if parsed.has("alter"):
            alter(parsed, entity_of(entity.types, entity.names), changes)
        else:
            describe(parsed, entity_of(entity.types, entity.names))
        return 0

    async def act() -> None:
        async with admin_of(parsed) as admin:
            if not parsed.has("alter"):
                await _describe(admin, entity, everything=parsed.has("all"))
                return
            if entity.types[0] in _QUOTA_TYPES:
                await _alter_quotas(admin, entity, changes)
            else:
                await _alter(admin, entity, changes)
        what = entity.types[0]
        if entity.names[0]:
            sys.stdout.write(f"Completed updating config for {what[:-1]} {entity.names[0]}.\n")
        else:
            sys.stdout.write(f"Completed updating default config for {what} in the cluster.\n")

    try:
        run_async(act())
    except ApiError as error:
        sys.stderr.write(f"Error while executing config command: {error}\n")
        return 1
    return 0


def _checked(parsed: Parsed) -> _Entity:
    """As ConfigCommandOptions.checkArgs; raises UsageError."""
    for name, (_, reason) in _ELSEWHERE.items():
        if parsed.has(name):
            raise UsageError(f"--{name} is not supported: {reason}")
    if parsed.has("alter") == parsed.has("describe"):
        raise UsageError("Command must include exactly one action: --describe, --alter")
    parsed.check_apart("describe", ("add-config", "add-config-file", "delete-config"))
    if parsed.has("bootstrap-server") == parsed.has("zookeeper"):
        if parsed.has("zookeeper"):
            raise UsageError("Only one of --bootstrap-server or --zookeeper must be specified")
        raise UsageError("--bootstrap-server must be specified")
    parsed.check_apart("zookeeper", ("command-config", "all"))
    entity = _entity(parsed)
    known = (*_NAMED.values(),)
    for each in entity.types:
        if each not in known:
            raise UsageError(f"Invalid entity type {each}, the entity type must be one of {', '.join(known)}")
    if not entity.types:
        raise UsageError("At least one entity type must be specified")
    if len(set(entity.types)) != len(entity.types):
        raise UsageError("Duplicate entity type(s) specified")
    if len(entity.types) > 1 and set(entity.types) != {"users", "clients"}:
        raise UsageError("Only 'users' and 'clients' entity types may be specified together")
    if len(entity.names) > len(entity.types):
        raise UsageError("More entity names specified than entity types")
    kind = entity.types[0]
    if kind in ("topics", "groups") and "" in entity.names:
        raise UsageError(f"There is no default entity of {kind}: the defaults are configs of the brokers")
    if kind in ("brokers", _LOGGERS) and any(name and not name.isdecimal() for name in entity.names):
        raise UsageError(f"The entity name for {kind} must be a valid integer broker id, but it is: {entity.names[0]}")
    if kind == _LOGGERS and not any(entity.names):
        raise UsageError(f"An entity name must be specified for {_LOGGERS}: each broker has its own")
    if kind in (_LOGGERS, "groups") and parsed.has("zookeeper"):
        raise UsageError(f"{kind} are not stored in ZooKeeper: use --bootstrap-server")
    if parsed.has("alter"):
        if len(entity.names) != len(entity.types):
            raise UsageError("An entity name or default entity must be specified with --alter for every entity type")
        if parsed.has("add-config") and parsed.has("add-config-file"):
            raise UsageError("Only one of --add-config or --add-config-file must be specified")
        if not any(map(parsed.has, ("add-config", "add-config-file", "delete-config"))):
            raise UsageError(
                "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter"
            )
    return entity


def _entity(parsed: Parsed) -> _Entity:
    flags = [name for name in (*_NAMED, *_DEFAULTS) if parsed.has(name)]
    types = tuple(parsed.many("entity-type"))
    if flags and (types or parsed.has("entity-name") or parsed.has("entity-default")):
        raise UsageError("--entity-{type,name,default} should not be used in conjunction with specific entity flags")
    if flags:
        return _Entity(
            types=tuple(_NAMED.get(name) or _DEFAULTS[name] for name in flags),
            names=tuple((parsed.text(name) or "") if name in _NAMED else "" for name in flags),
        )
    given = iter(parsed.many("entity-name"))
    names = [
        next(given) if name == "entity-name" else ""
        for name in parsed.order
        if name in {"entity-name", "entity-default"}
    ]
    return _Entity(types=types, names=tuple(names))


def _changes(parsed: Parsed) -> dict[str, str | None]:
    """The configs to set, with None for those to delete. Raises UsageError."""
    import re

    from raftkafka.operations.client_properties.files import read_file

    changes: dict[str, str | None] = {}
    changes.update(read_file(parsed.text("add-config-file")))
    if text := parsed.text("add-config"):
        # Commas and equals signs within square brackets belong to the value.
        for pair in re.split(r",(?=[^\]]*(?:\[|$))", text):
            key, equals, value = pair.partition("=")
            if not equals:
                raise UsageError('Invalid entity config: all configs to be added must be in the format "key=val".')
            changes[key.strip()] = value.replace("[", "").replace("]", "").strip()
    for key in changes:
        if not re.fullmatch(r"[a-zA-Z0-9._-]+", key):
            raise UsageError(f"Invalid character found for config key: {key}")
    deleted = [key.strip() for keys in parsed.many("delete-config") for key in keys.split(",")]
    # With --zookeeper, Kafka's tool adds first and then deletes.
    if (both := [key for key in deleted if key in changes]) and not parsed.has("zookeeper"):
        raise UsageError(f"Error due to duplicate config keys: {','.join(both)} cannot be both added and deleted")
    return changes | dict.fromkeys(deleted)


# Topics, groups and brokers


async def _describe(admin: Admin, entity: _Entity, *, everything: bool) -> None:
    if entity.types[0] in _QUOTA_TYPES:
        await _describe_quotas(admin, entity)
        if entity.types == ("users",) and "" not in entity.names:
            from raftkafka.operations.kafka_scripts.configs import scram

            await scram.describe(admin, entity.names)
        return
    [kind] = entity.types
    names = list(entity.names)
    if not names and kind == "topics":
        names = await admin.list_topics(include_internal=True)
    elif not names and kind == "groups":
        names = await _groups(admin)
    elif not names:
        names = [*(str(each.node_id) for each in (await admin.describe_cluster()).brokers), ""]
    for name in names:
        if name:
            sys.stdout.write(f"{'All' if everything else 'Dynamic'} configs for {kind[:-1]} {one_line(name)} are:\n")
        else:
            sys.stdout.write(f"Default configs for {kind} in the cluster are:\n")
        for each in await _configs(admin, kind, name, everything=everything):
            line(_line(each))


async def _groups(admin: Admin) -> list[str]:
    """The groups that exist or have configs. The latter need a right to the cluster, which the caller may lack."""
    from raftkafka.model.api.configs import ResourceType

    names: set[str] = {each.group_id for each in await admin.list_groups()}
    try:
        names.update(each.name for each in await admin.list_config_resources([ResourceType.GROUP]))
    except ApiError as error:
        if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            raise
    return sorted(names)


def _line(config: DescribedConfig) -> str:
    from raftkafka.model.api.configs import ConfigSource

    synonyms = ", ".join(
        f"{ConfigSource(each.source).name}:{each.name}={_or_null(each.value)}" for each in config.synonyms
    )
    sensitive = str(config.is_sensitive).lower()
    return f"  {config.name}={_or_null(config.value)} sensitive={sensitive} synonyms={{{synonyms}}}"


def _or_null(value: str | None) -> str:
    return "null" if value is None else value


def _resource(kind: str, name: str) -> ConfigResource:
    from raftkafka.client.admin.configs import ConfigResource
    from raftkafka.model.api.configs import ResourceType

    types = {
        "topics": ResourceType.TOPIC,
        "groups": ResourceType.GROUP,
        "brokers": ResourceType.BROKER,
        _LOGGERS: ResourceType.BROKER_LOGGER,
    }
    return ConfigResource(types[kind], name)


async def _configs(admin: Admin, kind: str, name: str, *, everything: bool) -> list[DescribedConfig]:
    """The configs by name. Without `everything`, only those set on this exact entity."""
    from raftkafka.model.api.configs import ConfigSource

    if kind == "topics":
        own = ConfigSource.DYNAMIC_TOPIC_CONFIG
    elif kind == "groups":
        own = ConfigSource.DYNAMIC_GROUP_CONFIG
    elif kind == _LOGGERS:
        own = ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG
    else:
        own = ConfigSource.DYNAMIC_BROKER_CONFIG if name else ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG
    resource = _resource(kind, name)
    found = (await admin.describe_configs([resource], include_synonyms=True))[resource]
    return sorted([each for each in found if everything or each.source == own], key=lambda each: each.name)


async def _alter(admin: Admin, entity: _Entity, changes: Mapping[str, str | None]) -> None:
    from raftkafka.model.api.configs import AlterableConfig, AlterOperation

    kind, name = entity.types[0], entity.names[0]
    if kind == _LOGGERS:
        loggers = {each.name for each in await _configs(admin, kind, name, everything=False)}
        if unknown := [key for key in changes if key not in loggers]:
            raise ConfigurationError(f"Invalid broker logger(s): {','.join(unknown)}")
    await admin.alter_configs(
        {
            _resource(kind, name): [
                AlterableConfig(
                    name=key, operation=AlterOperation.DELETE if value is None else AlterOperation.SET, value=value
                )
                for key, value in changes.items()
            ]
        }
    )


# Quotas


async def _describe_quotas(admin: Admin, entity: _Entity) -> None:
    from raftkafka.model.api.quotas import QuotaFilter, QuotaMatch

    filters = []
    for at, kind in enumerate(entity.types):
        name = entity.names[at] if at < len(entity.names) else None
        match = QuotaMatch.ANY if name is None else QuotaMatch.EXACT if name else QuotaMatch.DEFAULT
        filters.append(QuotaFilter(entity_type=_QUOTA_TYPES[kind], match_type=match, match=name or None))
    for quota in await admin.describe_client_quotas(filters, strict=True):
        who = ", ".join(_title(each) for each in sorted(quota.entity, key=lambda each: each.entity_type != "user"))
        values = ", ".join(f"{each.key}={java_double(each.value)}" for each in quota.values)
        sys.stdout.write(f"Quota configs for {one_line(who)} are {values}\n")


def _title(part: QuotaEntityPart) -> str:
    title = _QUOTA_TITLES[part.entity_type]
    return f"the default {title}" if part.entity_name is None else f"{title} '{part.entity_name}'"


async def _alter_quotas(admin: Admin, entity: _Entity, changes: Mapping[str, str | None]) -> None:
    from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaFilter, QuotaMatch, QuotaOperation
    from raftkafka.operations.kafka_scripts.configs import scram

    if credentials := {key: value for key, value in changes.items() if scram.is_scram(key)}:
        if entity.types != ("users",):
            raise ConfigurationError("SCRAM credentials apply only to users, not to client ids")
        await scram.alter(admin, entity.names[0], credentials)
        changes = {key: value for key, value in changes.items() if key not in credentials}
        if not changes:
            return
    who = list(zip([_QUOTA_TYPES[kind] for kind in entity.types], entity.names, strict=True))
    filters = [
        QuotaFilter(entity_type=kind, match_type=QuotaMatch.EXACT if name else QuotaMatch.DEFAULT, match=name or None)
        for kind, name in who
    ]
    # Kafka's tool refuses to delete a quota that is not set, although its brokers accept that.
    there = {each.key for quota in await admin.describe_client_quotas(filters, strict=True) for each in quota.values}
    if missing := [key for key, value in changes.items() if value is None and key not in there]:
        raise ConfigurationError(f"Invalid config(s): {','.join(missing)}")
    operations = []
    for key, value in changes.items():
        try:
            number = 0.0 if value is None else float(value)
        except ValueError:
            raise ConfigurationError(f"Cannot parse quota configuration value for {key}: {value}") from None
        operations.append(QuotaOperation(key=key, value=number, remove=value is None))
    parts = tuple(QuotaEntityPart(entity_type=kind, entity_name=name or None) for kind, name in who)
    await admin.alter_client_quotas([QuotaAlteration(entity=parts, operations=tuple(operations))])


def java_double(value: float) -> str:
    """As Java's Double.toString: 1024.0, 1.0E7."""
    if value == 0 or 1e-3 <= abs(value) < 1e7:
        return repr(float(value))
    text = next(text for places in range(17) if float(text := f"{value:.{places}e}") == value or places == 16)
    digits, _, exponent = text.partition("e")
    return f"{digits if '.' in digits else digits + '.0'}E{int(exponent)}"
