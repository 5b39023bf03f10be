"""The configs of a group, with Kafka's names, types, defaults and bounds: one row per config.

Layer 1, pure. A group need not exist to have configs, and they outlive it. The controller validates them against its own
settings. `apply` checks only the limits below, which are the same on every node, so a new row needs no feature level.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from raftkafka.model.api.configs import ConfigType
from raftkafka.model.frozen import frozen
from raftkafka.model.settings import parsers
from raftkafka.model.settings.keys import BY_NAME
from raftkafka.model.settings.parsers import INT32_MAX, INT64_MAX, Parser
from raftkafka.model.settings.values import ConsumerGroupSettings

GROUPS_MAX: Final = 10_000
"""Maximum groups with configs in the cluster."""
GROUP_ID_CHARS_MAX: Final = 512
VALUE_CHARS_MAX: Final = 255

_DURATION: Final = re.compile(
    r"\+?P(?=.)(\+?[0-9]+D)?(T(?=.)(\+?[0-9]+H)?(\+?[0-9]+M)?(\+?[0-9]+([.,][0-9]{0,9})?S)?)?", re.IGNORECASE
)
"""A duration of ISO 8601 in days and less, as Java reads it."""


@frozen
class GroupConfig:
    """`broker_key` names the broker setting that supplies the default, if Kafka has one.

    A config with a `field` overrides that field of `ConsumerGroupSettings`, which also has its default and bounds. The
    others are stored and have no effect. `is_hidden`: Kafka describes it only if the group sets it.
    """

    kind: ConfigType
    parse: Parser
    default: str = ""
    broker_key: str = ""
    field: str = ""
    is_hidden: bool = False

    @property
    def meaning(self) -> str:
        return BY_NAME[self.broker_key].meaning if self.field else "stored for compatibility; has no effect"


_Row = tuple[str, GroupConfig]


def _consumer(name: str) -> _Row:
    field = name.removeprefix("consumer.").replace(".", "_")
    return name, GroupConfig(kind=ConfigType.INT, parse=parsers.integer(0), broker_key=f"group.{name}", field=field)


def _number(name: str, default: int, low: int, high: int = INT32_MAX, *, is_hidden: bool = False) -> _Row:
    kind, parse = ConfigType.LONG if high > INT32_MAX else ConfigType.INT, parsers.integer(low, high)
    return name, GroupConfig(
        kind=kind, parse=parse, default=str(default), broker_key=f"group.{name}", is_hidden=is_hidden
    )


def _switch(name: str, default: str) -> _Row:
    return name, GroupConfig(kind=ConfigType.BOOLEAN, parse=parsers.boolean, default=default)


def _offload(protocol: str) -> _Row:
    name = f"{protocol}.assignor.offload.enable"
    return name, GroupConfig(
        kind=ConfigType.BOOLEAN, parse=parsers.boolean, default="true", broker_key=f"group.{name}", is_hidden=True
    )


def _text(name: str, default: str, parse: Parser, broker_key: str = "", kind: ConfigType = ConfigType.STRING) -> _Row:
    return name, GroupConfig(kind=kind, parse=parse, default=default, broker_key=broker_key)


def _offset_reset(text: str) -> str:
    strategy, _, duration = text.partition(":")
    if text not in {"earliest", "latest"} and not (strategy == "by_duration" and _DURATION.fullmatch(duration)):
        raise ValueError(f"must be earliest, latest or a duration such as by_duration:PT1H, not {text!r}")
    return text


def reset_age_ms(strategy: str) -> int:
    """The duration of a valid `by_duration:...`."""
    units_s = {"D": 86_400, "H": 3_600, "M": 60, "S": 1}
    parts = re.findall(r"([0-9.]+)([DHMS])", strategy.partition(":")[2].upper().replace(",", "."))
    return round(sum([float(number) * units_s[unit] for number, unit in parts]) * 1000)


def _dead_letter_topic(text: str) -> str:
    if text.startswith("__"):
        raise ValueError("must not begin with __, which marks internal topics")
    return text


def _tags(text: str) -> str:
    tags = [each.strip() for each in text.split(",")] if text else []
    if "" in tags or len(set(tags)) < len(tags):
        raise ValueError(f"must list different names, not {text!r}")
    return ",".join(tags)


_TIMES: Final = frozenset({"consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"})
_TAGS: Final = "streams.rack.aware.assignment.tags"
GROUP_CONFIGS: Final[Mapping[str, GroupConfig]] = dict(
    [
        _consumer("consumer.assignment.interval.ms"),
        _offload("consumer"),
        _consumer("consumer.heartbeat.interval.ms"),
        _consumer("consumer.session.timeout.ms"),
        _switch("errors.deadletterqueue.copy.record.enable", "false"),
        _text("errors.deadletterqueue.topic.name", "", _dead_letter_topic),
        _number("share.assignment.interval.ms", 1_000, 0, 15_000),
        _offload("share"),
        _text("share.auto.offset.reset", "latest", _offset_reset),
        _number("share.delivery.count.limit", 5, 2, 10),
        _number("share.heartbeat.interval.ms", 5_000, 5_000, 15_000),
        _text("share.isolation.level", "read_uncommitted", parsers.one_of("read_committed", "read_uncommitted")),
        _number("share.partition.max.record.locks", 2_000, 100, 4_000),
        _number("share.record.lock.duration.ms", 30_000, 15_000, 60_000),
        _switch("share.renew.acknowledge.enable", "true"),
        _number("share.retry.backoff.max.ms", 300_000, 0),
        _number("share.retry.backoff.ms", 0, 0),
        _number("share.session.timeout.ms", 45_000, 45_000, 60_000),
        _number("streams.acceptable.recovery.lag", 10_000, 0, INT64_MAX, is_hidden=True),
        _number("streams.assignment.interval.ms", 1_000, 0, 15_000),
        _text("streams.assignor.name", "sticky", parsers.one_of("sticky"), "group.streams.assignors"),
        _offload("streams"),
        _number("streams.heartbeat.interval.ms", 5_000, 5_000, 15_000),
        _number("streams.initial.rebalance.delay.ms", 3_000, 0),
        _number("streams.num.standby.replicas", 0, 0, 2),
        _number("streams.num.warmup.replicas", 2, 0, 20, is_hidden=True),
        _text(_TAGS, "", _tags, f"group.{_TAGS}", ConfigType.LIST),
        _number("streams.session.timeout.ms", 45_000, 45_000, 60_000),
        _number("streams.task.offset.interval.ms", 60_000, 15_000, is_hidden=True),
    ]
)


def why_too_large(group_id: str, configs: Mapping[str, str | None]) -> str | None:
    """Why the metadata has no room for this id or these values, or None."""
    if len(group_id) > GROUP_ID_CHARS_MAX:
        return f"The id of a group with configs has at most {GROUP_ID_CHARS_MAX} characters."
    name = next((name for name, value in configs.items() if len(value or "") > VALUE_CHARS_MAX), None)
    return None if name is None else f"{name}: a value has at most {VALUE_CHARS_MAX} characters."


def why_not_for_group(configs: Mapping[str, str], consumer: ConsumerGroupSettings) -> str | None:
    """Why a group may not have these values under the broker settings `consumer`; None when it may."""
    times = {name: consumer.nominal(name) for name in ("session_timeout_ms", "heartbeat_interval_ms")}
    for name, value in configs.items():
        config = GROUP_CONFIGS.get(name)
        if config is None:
            continue  # A later release has stored it.
        parse = parsers.integer(*consumer.bounds(config.field)) if config.field else config.parse
        try:
            parse(value)
        except ValueError as error:
            limits = f" (the broker settings group.{name.replace('.', '.{min,max}.', 1)})" if config.field else ""
            return f"{name} {error}{limits}"
        if config.field in times:
            times[config.field] = int(value)
    session_ms, heartbeat_ms = times.values()
    if session_ms <= heartbeat_ms and not _TIMES.isdisjoint(configs):
        return (
            f"consumer.session.timeout.ms={session_ms} must be greater than "
            f"consumer.heartbeat.interval.ms={heartbeat_ms}"
        )
    return None


def value_in_force(name: str, text: str, consumer: ConsumerGroupSettings) -> object:
    """The parsed value of a stored config, moved into this broker's bounds. They may differ from the controller's."""
    config = GROUP_CONFIGS[name]
    if config.field:
        low, high = consumer.bounds(config.field)
        return min(max(low, int(text)), high)
    try:
        return config.parse(text)
    except ValueError:
        return text  # A later release, with wider bounds, has accepted it.
