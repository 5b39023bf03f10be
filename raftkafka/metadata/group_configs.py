"""The configs of a group, with Kafka's names, types, defaults and bounds, and our own for back-off: one row per config.

Pure. A group need not exist to have configs, and they outlive it. The controller validates them against its own
settings. `apply` checks only the limits below, which are the same on every node, so a new row needs no feature level.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from raftkafka.model.api.configs import ConfigType
from raftkafka.model.frozen import frozen
from raftkafka.settings import parsers
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.parsers import INT32_MAX, INT64_MAX, Parser
from raftkafka.settings.values import ConsumerGroupSettings, GroupSettings, Overridable, ShareGroupSettings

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
    """The definition of a config. `broker_key` names the broker setting that supplies the default, if Kafka has one.

    A config with a `field` overrides that field of the `section` of `GroupSettings`, which also has its default. If
    it `is_bounded`, the section has its bounds too. The others are stored and have no effect (`ignored_configs`).

    `is_hidden`: Kafka describes it only if the group sets it. `ours`: Kafka has no such config.
    """

    kind: ConfigType
    parse: Parser
    default: str = ""
    broker_key: str = ""
    section: str = ""
    field: str = ""
    meaning: str = ""
    is_hidden: bool = False
    ours: bool = False
    is_bounded: bool = False

    def is_shown(self, *, is_named: bool) -> bool:
        """Whether it is described while it is not set. A request that names no configs gets the same ones as from Kafka."""
        return is_named if self.ours else not self.is_hidden


_Row = tuple[str, GroupConfig]


def _bounded(name: str) -> _Row:
    key = BY_NAME[f"group.{name}"]
    return name, GroupConfig(
        kind=ConfigType.INT,
        parse=parsers.integer(0),
        broker_key=key.name,
        section=name.partition(".")[0],
        field=key.field,
        meaning=key.meaning,
        is_bounded=True,
    )


def _share_only(name: str, kind: ConfigType, parse: Parser, meaning: str, *, field: str = "") -> _Row:
    """A config of share groups that has no broker setting."""
    field = field or name.removeprefix("share.").replace(".", "_")
    default = str(getattr(GroupSettings().share, field)).lower()
    return name, GroupConfig(kind=kind, parse=parse, default=default, section="share", field=field, meaning=meaning)


def _backoff(name: str, meaning: str, *, broker_key: str = "") -> _Row:
    _, config = _share_only(name, ConfigType.INT, parsers.integer(0), meaning)
    return name, replace(config, broker_key=broker_key, ours=True)


def _number(name: str, default: int, low: int, high: int = INT32_MAX, *, is_hidden: bool = False) -> _Row:
    kind, parse = ConfigType.LONG if high > INT32_MAX else ConfigType.INT, parsers.integer(low, high)
    return name, GroupConfig(
        kind=kind, parse=parse, default=str(default), broker_key=f"group.{name}", is_hidden=is_hidden
    )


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


_TAGS: Final = "streams.rack.aware.assignment.tags"
GROUP_CONFIGS: Final[Mapping[str, GroupConfig]] = dict(
    [
        _bounded("consumer.assignment.interval.ms"),
        _offload("consumer"),
        _bounded("consumer.heartbeat.interval.ms"),
        _bounded("consumer.session.timeout.ms"),
        _share_only(
            "errors.deadletterqueue.copy.record.enable",
            ConfigType.BOOLEAN,
            parsers.boolean,
            "copy the key and value of a failed record into its dead letter",
            field="copies_records",
        ),
        _share_only(
            "errors.deadletterqueue.topic.name",
            ConfigType.STRING,
            _dead_letter_topic,
            "topic that gets a dead letter for each record that a share group rejects or gives up; empty: none",
            field="dead_letter_topic",
        ),
        _number("share.assignment.interval.ms", 1_000, 0, 15_000),
        _offload("share"),
        _share_only(
            "share.auto.offset.reset",
            ConfigType.STRING,
            _offset_reset,
            "where a new share group starts: `latest`, `earliest`, or an age such as `by_duration:PT1H`",
        ),
        _bounded("share.delivery.count.limit"),
        _bounded("share.heartbeat.interval.ms"),
        _share_only(
            "share.isolation.level",
            ConfigType.STRING,
            parsers.one_of("read_committed", "read_uncommitted"),
            "`read_committed` keeps the records of open and aborted transactions from a share group",
        ),
        _bounded("share.partition.max.record.locks"),
        _bounded("share.record.lock.duration.ms"),
        _share_only(
            "share.renew.acknowledge.enable",
            ConfigType.BOOLEAN,
            parsers.boolean,
            "allow the members of a share group to renew their locks",
        ),
        _backoff(
            "share.retry.backoff.max.ms",
            "limit for the doubling of `share.retry.backoff.ms`; a lower value keeps the wait constant",
        ),
        _backoff(
            "share.retry.backoff.ms",
            "wait before the second delivery of a record, doubled for each further delivery; 0: no wait",
            broker_key="group.share.retry.backoff.ms",
        ),
        _bounded("share.session.timeout.ms"),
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


def why_not_for_group(configs: Mapping[str, str], settings: GroupSettings) -> str | None:
    """Why a group may not have these values under these broker settings; None when it may."""
    for name, value in configs.items():
        config = GROUP_CONFIGS.get(name)
        if config is None:
            continue  # A later release has stored it.
        parse, limits = config.parse, ""
        if config.is_bounded:
            parse = parsers.integer(*getattr(settings, config.section).bounds(config.field))
            limits = f" (the broker settings group.{name.replace('.', '.{min,max}.', 1)})"
        try:
            parse(value)
        except ValueError as error:
            return f"{name} {error}{limits}"
    for section, part in (("consumer", settings.consumer), ("share", settings.share)):
        session, heartbeat = f"{section}.session.timeout.ms", f"{section}.heartbeat.interval.ms"
        session_ms = int(configs.get(session, part.session_timeout_ms))
        # An interval that the coordinator chooses adapts to the session, so only its lower bound is in the way.
        heartbeat_ms = int(
            configs.get(heartbeat, part.heartbeat_interval_ms or part.bounds("heartbeat_interval_ms")[0])
        )
        if session_ms <= heartbeat_ms and (session in configs or heartbeat in configs):
            return f"{session}={session_ms} must be greater than {heartbeat}={heartbeat_ms}"
    return None


def value_in_force(name: str, text: str, settings: GroupSettings) -> object:
    """The parsed value of a stored config, moved into this broker's bounds. They may differ from the controller's."""
    config = GROUP_CONFIGS[name]
    if config.field:
        return _field_value(config, text, getattr(settings, config.section))
    try:
        return config.parse(text)
    except ValueError:
        return text  # A later release, with wider bounds, has accepted it.


def overridden[Settings: (ConsumerGroupSettings, ShareGroupSettings)](
    settings: Settings, configs: Mapping[str, str]
) -> Settings:
    """The settings of a group with these stored configs. A heartbeat interval is shorter than the session timeout."""
    section = "share" if isinstance(settings, ShareGroupSettings) else "consumer"
    fields: dict[str, Any] = {
        config.field: _field_value(config, text, settings)
        for name, text in configs.items()
        if (config := GROUP_CONFIGS.get(name)) is not None and config.section == section
    }
    found = replace(settings, **fields)
    if (found.heartbeat_interval_ms or 0) >= found.session_timeout_ms:
        return replace(found, heartbeat_interval_ms=None)
    return found


def _field_value(config: GroupConfig, text: str, settings: Overridable) -> object:
    try:
        value = config.parse(text)
    except ValueError:
        return getattr(settings, config.field)  # A later release has accepted a value that this one cannot apply.
    if config.is_bounded and isinstance(value, int):
        low, high = settings.bounds(config.field)
        return min(max(low, value), high)
    return value
