"""Parses the target and the changes of `rk config`."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, Final

import click

from raftkafka.cli.conflicts import one_value_each
from raftkafka.cli.options import warn_of_principal
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api import quotas as api
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ResourceType
from raftkafka.model.frozen import frozen
from raftkafka.operations.access_text import entity_text

_HINT: Final = "--topic, --group, --broker, --all-brokers, --broker-logger, --user, --client-id or --ip"


@frozen
class Target:
    """A topic, a group, a broker, all brokers, the loggers of a broker; or, with `parts`, a user, a client id, or both."""

    type: ResourceType = ResourceType.UNKNOWN
    name: str = ""
    parts: tuple[api.QuotaEntityPart, ...] = ()

    def __str__(self) -> str:
        if self.is_client:
            return entity_text(self.parts)
        return str(self.resource)

    @property
    def is_client(self) -> bool:
        return bool(self.parts)

    @property
    def resource(self) -> ConfigResource:
        return ConfigResource(self.type, self.name)

    @property
    def named(self) -> dict[str, Any]:
        """The fields that identify the target in JSON output."""
        if self.is_client:
            return {"entity": [{"type": part.entity_type, "name": part.entity_name} for part in self.parts]}
        if self.type is ResourceType.TOPIC:
            return {"topic": self.name}
        if self.type is ResourceType.GROUP:
            return {"group": self.name}
        return {"broker": int(self.name) if self.name else None}

    @property
    def filters(self) -> list[api.QuotaFilter]:
        return [
            api.QuotaFilter(
                entity_type=part.entity_type,
                match_type=api.QuotaMatch.DEFAULT if part.entity_name is None else api.QuotaMatch.EXACT,
                match=part.entity_name,
            )
            for part in self.parts
        ]

    def settings(self, pairs: Sequence[str]) -> list[AlterableConfig] | list[api.QuotaOperation]:
        """Parse KEY=VALUE, KEY+=VALUE and KEY-=VALUE."""
        configs = [_config(pair) for pair in pairs]
        one_value_each([(each.name, each) for each in configs], "KEY=VALUE")
        if not self.is_client:
            return configs
        quotas: list[api.QuotaOperation] = []
        for pair, config in zip(pairs, configs, strict=True):
            value = _number(config.value)
            if value is None or config.operation != AlterOperation.SET:
                raise click.BadParameter(f"{pair!r}: a quota must be set to a number", param_hint="KEY=VALUE")
            if not math.isfinite(value):
                raise click.BadParameter(f"{pair!r}: a quota must be a finite number", param_hint="KEY=VALUE")
            quotas.append(api.QuotaOperation(key=config.name, value=value))
        return quotas

    def remarks(self, changed: Sequence[AlterableConfig | api.QuotaOperation]) -> list[str]:
        """A sentence for each changed config that is accepted but has no effect."""
        from raftkafka.metadata.ignored_configs import remarks

        names = [each.name for each in changed if isinstance(each, AlterableConfig)]
        return remarks(self.type, names)

    def is_never_set(self, key: str) -> bool:
        """Whether no request can store this key for the target. A broker deletes it without an error all the same."""
        from raftkafka.metadata import group_configs, ip_rates, quotas, topic_configs
        from raftkafka.settings import dynamic

        if self.is_client:
            return key != ip_rates.KEY if self.parts[0].entity_type == api.IP else key not in quotas.KEYS
        if self.type is ResourceType.TOPIC:
            return not topic_configs.is_known(key)
        if self.type is ResourceType.GROUP:
            return key not in group_configs.GROUP_CONFIGS
        if self.type is ResourceType.BROKER:
            return key not in dynamic.WITHOUT_EFFECT and dynamic.not_dynamic([key]) is not None
        return False

    def deletions(self, keys: Sequence[str]) -> list[AlterableConfig] | list[api.QuotaOperation]:
        for key in keys:
            if "=" in key:
                raise click.BadParameter(f"{key!r}: a key to delete takes no value", param_hint="KEY")
        if self.is_client:
            return [api.QuotaOperation(key=key, remove=True) for key in keys]
        return [AlterableConfig(name=key, operation=AlterOperation.DELETE) for key in keys]

    def alteration(self, operations: Sequence[api.QuotaOperation]) -> api.QuotaAlteration:
        return api.QuotaAlteration(entity=self.parts, operations=tuple(operations))


def target_of(
    *,
    topic: str | None,
    broker: int | None,
    all_brokers: bool,
    user: str | None,
    default_user: bool,
    client_id: str | None,
    default_client_id: bool,
    needed: bool,
    group: str | None = None,
    broker_logger: int | None = None,
    ip: str | None = None,
    default_ip: bool = False,
) -> Target | None:
    """The target that the options select; None if it is optional and absent."""
    for name, given, default in (
        ("user", user, default_user),
        ("client-id", client_id, default_client_id),
        ("ip", ip, default_ip),
    ):
        if given is not None and default:
            raise click.BadParameter(f"choose one of --{name} and --default-{name}", param_hint=f"--{name}")
    warn_of_principal(user or "")
    parts: list[api.QuotaEntityPart] = []
    if user is not None or default_user:
        parts.append(api.QuotaEntityPart(entity_type=api.USER, entity_name=user))
    if client_id is not None or default_client_id:
        parts.append(api.QuotaEntityPart(entity_type=api.CLIENT_ID, entity_name=client_id))
    if (ip is not None or default_ip) and not parts:
        parts.append(api.QuotaEntityPart(entity_type=api.IP, entity_name=ip))
    elif ip is not None or default_ip:
        raise click.BadParameter("name one target", param_hint=_HINT)
    chosen = [
        *([Target(type=ResourceType.TOPIC, name=topic)] if topic is not None else ()),
        *([Target(type=ResourceType.GROUP, name=group)] if group is not None else ()),
        *([Target(type=ResourceType.BROKER, name=str(broker))] if broker is not None else ()),
        *([Target(type=ResourceType.BROKER)] if all_brokers else ()),
        *([Target(type=ResourceType.BROKER_LOGGER, name=str(broker_logger))] if broker_logger is not None else ()),
        *([Target(parts=tuple(parts))] if parts else ()),
    ]
    if len(chosen) > 1 or (needed and not chosen):
        raise click.BadParameter("name one target", param_hint=_HINT)
    return chosen[0] if chosen else None


def _number(text: str | None) -> float | None:
    try:
        return float(text or "")
    except ValueError:
        return None


def _config(pair: str) -> AlterableConfig:
    key, equals, value = pair.partition("=")
    operation = AlterOperation.SET
    if key.endswith("+"):
        key, operation = key[:-1], AlterOperation.APPEND
    elif key.endswith("-"):
        key, operation = key[:-1], AlterOperation.SUBTRACT
    if not equals or not key.strip():
        raise click.BadParameter(f"{pair!r} is not KEY=VALUE", param_hint="KEY=VALUE")
    return AlterableConfig(name=key.strip(), operation=operation, value=value.strip())
