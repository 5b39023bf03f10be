"""Topic configs: their names, valid values and broker defaults.

Layer 1, pure. Names and ranges are Kafka's (https://kafka.apache.org/documentation/#topicconfigs). Unknown keys are
refused rather than silently ignored. Invariant: commands hold configs as `spelled` writes them, so that nodes of
earlier releases, which know neither other spellings nor the keys of `WITHOUT_EFFECT`, apply the same ones.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final, TypeVar

from raftkafka.model.api.configs import ConfigType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SHARE_GROUPS, TIERING
from raftkafka.model.frozen import frozen
from raftkafka.model.tiers import TIERED_CONFIG

_INT_MAX: Final = 2**31 - 1
_LONG_MAX: Final = 2**63 - 1
VALUE_CHARS_MAX: Final = 1_024
LIST_CHARS_MAX: Final = 32_767
"""Maximum length of a throttled-replica list, so that a command with all such lists fits in a Raft entry."""
_REPLICAS: Final = re.compile(r"\d{1,9}:\d{1,9}(,\d{1,9}:\d{1,9})*")

_PLUS: Final = re.compile(r"^\+(?=[0-9])")
_VERSION: Final = re.compile(r"\d+(\.\d+)+(-IV\d+)?", re.ASCII)

Value = TypeVar("Value", str, str | None)
Check = Callable[[str], str | None]


@frozen
class TopicConfig:
    """`broker_keys` supply the value if the topic sets none, in order of precedence. Without any, `default` applies."""

    kind: ConfigType
    check: Check
    broker_keys: tuple[str, ...] = ()
    default: str = ""
    chars_max: int = VALUE_CHARS_MAX
    meaning: str = ""
    """The description, if no broker key has one."""
    why_ignored: str = ""
    """Why it has no effect here. See `ignored_configs`."""
    since_level: int = 1
    """Below this feature level only the default is accepted, and it is not stored: older nodes would refuse the command."""


def is_known(key: str) -> bool:
    """Also True for Kafka keys that have no effect here."""
    return key in TOPIC_CONFIGS or key in WITHOUT_EFFECT


def spelled(configs: Mapping[str, Value], feature_level: int) -> dict[str, Value]:
    """Normalize configs for storage. Kafka also accepts `True`, and whitespace around a value or within a list."""
    return {
        key: value if value is None else _spelled(TOPIC_CONFIGS[key].kind, value)
        for key, value in configs.items()
        if key not in WITHOUT_EFFECT and TOPIC_CONFIGS[key].since_level <= feature_level
    }


def why_not_yet(configs: Mapping[str, str | None], feature_level: int) -> str | None:
    """Why these valid values need a higher feature level, or None."""
    for key, value in configs.items():
        config = TOPIC_CONFIGS.get(key)
        if config is None or value is None or config.since_level <= feature_level:
            continue
        # The other keys of tiering have no effect without this one, so any value of theirs is accepted.
        if _spelled(config.kind, value) != config.default and (key == TIERED_CONFIG or key not in _TIERING):
            needs = f"{key}={value} needs feature level {config.since_level}, and the cluster has {feature_level}"
            return f"{needs}: run rk cluster upgrade."
    return None


def _spelled(kind: ConfigType, value: str) -> str:
    if kind is ConfigType.BOOLEAN:
        return value.strip().lower()
    if kind is ConfigType.LIST:
        return ",".join([each.strip() for each in value.split(",")])
    if kind in (ConfigType.INT, ConfigType.LONG):
        return _PLUS.sub("", value.strip())
    return value.strip()


def why_invalid(key: str, value: str) -> str | None:
    """None for a config that a topic may have, else what is wrong with it."""
    config = TOPIC_CONFIGS.get(key) or WITHOUT_EFFECT.get(key)
    if config is None:
        return f"Unknown topic config name: {key}"
    if len(value) > config.chars_max:
        return f"Invalid value for configuration {key}: longer than {config.chars_max} characters"
    wanted = config.check(_spelled(config.kind, value))
    return None if wanted is None else f"Invalid value {value!r} for configuration {key}: {wanted}"


def why_not_together(configs: Mapping[str, str]) -> str | None:
    """Why these individually valid values conflict, or None."""
    least, most = configs.get("min.compaction.lag.ms"), configs.get("max.compaction.lag.ms")
    if least is not None and most is not None and int(least.strip()) > int(most.strip()):
        return (
            f"conflict topic config setting min.compaction.lag.ms ({least}) > max.compaction.lag.ms ({most}): "
            "no record could be compacted in time"
        )
    return None


def why_not_for_schemas(configs: Mapping[str, str | None]) -> str | None:
    """Why one of these valid values would make `_schemas` lose or refuse schemas. None stands for the default."""
    # A registry that has been away for an hour must still find the tombstones, and the largest schema must fit.
    least = {"delete.retention.ms": 7_200_000, "max.message.bytes": 1_000_000, "segment.bytes": 1_000_000}
    for key, value in configs.items():
        if key == "cleanup.policy" and value != "compact":
            return f"{key} must be compact"
        if key in ("unclean.leader.election.enable", "errors.deadletterqueue.group.enable") and value == "true":
            return f"{key} must be false"
        if key in least and value is not None and int(value) < least[key]:
            return f"{key} must be at least {least[key]}"
    return None


def kept_for_schemas(why: str) -> ApiError:
    text = f"Topic '_schemas' holds the schema registry, so {why}. Change schemas with rk schema or the registry's API"
    return ApiError(ErrorCode.POLICY_VIOLATION, f"{text}, or first remove schema.registry.listener from all nodes.")


def _integer(low: int, high: int) -> Check:
    def check(value: str) -> str | None:
        digits = value.removeprefix("-")
        if not (digits.isascii() and digits.isdigit() and len(digits) <= 19 and low <= int(value) <= high):
            return f"expected an integer from {low} to {high}"
        return None

    return check


def _one_of(*allowed: str) -> Check:
    def check(value: str) -> str | None:
        return None if value in allowed else f"expected one of {', '.join(allowed)}"

    return check


def _ratio(value: str) -> str | None:
    try:
        fits = 0.0 <= float(value) <= 1.0
    except ValueError:
        fits = False
    return None if fits else "expected a number from 0 to 1"


def _cleanup_policy(value: str) -> str | None:
    """An empty list is valid, as in Kafka: the log is neither compacted nor subject to retention."""
    policies = [each.strip() for each in value.split(",")] if value.strip() else []
    fits = all(each in ("compact", "delete") for each in policies) and len(set(policies)) == len(policies)
    return None if fits else "expected compact, delete or both"


def _replicas(value: str) -> str | None:
    fits = value in ("", "*") or _REPLICAS.fullmatch(value) is not None
    return None if fits else "expected '*' or partition:broker,partition:broker,..."


def _long(low: int, *broker_keys: str, default: int = 0, meaning: str = "") -> TopicConfig:
    return TopicConfig(
        kind=ConfigType.LONG,
        check=_integer(low, _LONG_MAX),
        broker_keys=broker_keys,
        default=str(default),
        meaning=meaning,
    )


def _int(low: int, *broker_keys: str) -> TopicConfig:
    return TopicConfig(kind=ConfigType.INT, check=_integer(low, _INT_MAX), broker_keys=broker_keys)


def _choice(*allowed: str, broker_keys: tuple[str, ...] = (), default: str = "", meaning: str = "") -> TopicConfig:
    kind = ConfigType.BOOLEAN if allowed == _BOOLEAN else ConfigType.STRING
    return TopicConfig(kind=kind, check=_one_of(*allowed), broker_keys=broker_keys, default=default, meaning=meaning)


_BOOLEAN: Final = ("true", "false")
_REPLICA_LIST: Final = TopicConfig(
    kind=ConfigType.LIST,
    check=_replicas,
    chars_max=LIST_CHARS_MAX,
    meaning="replicas whose replication is throttled, as partition:broker,...; `*` for all",
)

_TIERING: Final = {
    "local.retention.bytes": _long(-2, "log.local.retention.bytes", default=-2),
    "local.retention.ms": _long(-2, "log.local.retention.ms", default=-2),
    "remote.copy.lag.bytes": _long(-1, "log.remote.copy.lag.bytes", default=-1),
    "remote.copy.lag.ms": _long(-1, "log.remote.copy.lag.ms"),
    "remote.log.copy.disable": _choice(*_BOOLEAN, default="false", meaning="pause uploads and local retention"),
    "remote.log.delete.on.disable": _choice(*_BOOLEAN, default="false", meaning="allow switching tiering off"),
    TIERED_CONFIG: _choice(*_BOOLEAN, default="false", meaning="upload closed segments to the object store"),
}

TOPIC_CONFIGS: Final[Mapping[str, TopicConfig]] = {
    "cleanup.policy": TopicConfig(
        kind=ConfigType.LIST, check=_cleanup_policy, broker_keys=("log.cleanup.policy",), default="delete"
    ),
    "compression.type": _choice(
        "uncompressed", "zstd", "lz4", "snappy", "gzip", "producer", broker_keys=("compression.type",)
    ),
    "delete.retention.ms": _long(0, "log.cleaner.delete.retention.ms"),
    "errors.deadletterqueue.group.enable": TopicConfig(
        kind=ConfigType.BOOLEAN,
        check=_one_of(*_BOOLEAN),
        default="false",
        meaning="allow share groups to write their dead letters to this topic",
        since_level=SHARE_GROUPS,
    ),
    "file.delete.delay.ms": replace(
        _long(0, default=60_000), why_ignored="the files of a deleted segment are removed at once"
    ),
    "follower.replication.throttled.replicas": _REPLICA_LIST,
    "flush.messages": _long(1, "log.flush.interval.messages", default=_LONG_MAX),
    # `log.flush.interval.ms` supplies the value only if it is set, because its own default is that of a flush policy.
    "flush.ms": _long(0, default=_LONG_MAX, meaning="time after which a replica syncs a record"),
    "index.interval.bytes": _int(0, "log.index.interval.bytes"),
    "leader.replication.throttled.replicas": _REPLICA_LIST,
    "max.compaction.lag.ms": _long(1, "log.cleaner.max.compaction.lag.ms"),
    "max.message.bytes": _int(0, "message.max.bytes"),
    "message.timestamp.after.max.ms": _long(0, "log.message.timestamp.after.max.ms"),
    "message.timestamp.before.max.ms": _long(0, "log.message.timestamp.before.max.ms"),
    "message.timestamp.difference.max.ms": _long(0, "log.message.timestamp.difference.max.ms"),
    "message.timestamp.type": _choice("CreateTime", "LogAppendTime", broker_keys=("log.message.timestamp.type",)),
    "min.cleanable.dirty.ratio": TopicConfig(
        kind=ConfigType.DOUBLE, check=_ratio, broker_keys=("log.cleaner.min.cleanable.ratio",)
    ),
    "min.compaction.lag.ms": _long(0, "log.cleaner.min.compaction.lag.ms"),
    "min.insync.replicas": _int(1, "min.insync.replicas"),
    "preallocate": replace(_choice(*_BOOLEAN, default="false"), why_ignored="segments grow as they are written"),
    "retention.bytes": _long(-1, "log.retention.bytes"),
    "retention.ms": _long(-1, "log.retention.ms", "log.retention.minutes", "log.retention.hours"),
    "segment.bytes": _int(1 << 10, "log.segment.bytes"),
    "segment.index.bytes": _int(4, "log.index.size.max.bytes"),
    "segment.jitter.ms": _long(0, "log.roll.jitter.ms", "log.roll.jitter.hours"),
    "segment.ms": _long(1, "log.roll.ms", "log.roll.hours"),
    "unclean.leader.election.enable": _choice(*_BOOLEAN, broker_keys=("unclean.leader.election.enable",)),
    **{key: replace(each, since_level=TIERING) for key, each in _TIERING.items()},
}


def _only(value: str, why: str, *, kind: ConfigType = ConfigType.BOOLEAN) -> TopicConfig:
    def check(given: str) -> str | None:
        return None if given == value else f"{why}, only {value} is possible"

    return TopicConfig(kind=kind, check=check, default=value, why_ignored=why)


def _level(low: int, high: int, default: int) -> TopicConfig:
    why = "codecs use their default compression level"
    return TopicConfig(kind=ConfigType.INT, check=_integer(low, high), default=str(default), why_ignored=why)


def _version(value: str) -> str | None:
    return None if _VERSION.fullmatch(value) else "expected a version such as 3.0"


WITHOUT_EFFECT: Final[Mapping[str, TopicConfig]] = {
    "compression.gzip.level": _level(-1, 9, 1),
    "compression.lz4.level": _level(1, 17, 9),
    "compression.zstd.level": _level(-131_072, 22, 3),
    "max.decompressed.message.bytes": _only("2147483639", "the limit is fixed", kind=ConfigType.INT),
    "message.downconversion.enable": replace(
        _choice(*_BOOLEAN), why_ignored="records go to consumers as they are stored"
    ),
    "message.format.version": TopicConfig(
        kind=ConfigType.STRING, check=_version, why_ignored="records are always stored in format 2"
    ),
}
"""Kafka configs that are accepted but not stored, unless their value requires an unsupported feature.

DescribeConfigs shows those with a `default`, which are the ones that Kafka 4.4 has.
"""
