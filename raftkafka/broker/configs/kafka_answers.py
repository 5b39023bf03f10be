"""Adapts answers about configs for Kafka's protocol, where Apache Kafka differs from the native protocol."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.api.configs import (
    AlterConfigsResource,
    AlteredResource,
    AlterOperation,
    ConfigSource,
    ConfigType,
    DescribedConfig,
    ResourceType,
)
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.settings import dynamic

_WITHOUT_DEFAULT: Final = ("log.retention.ms", "log.roll.ms")
"""In Kafka, the keys in hours have the defaults."""
_INTS: Final = """
    broker.heartbeat.interval.ms broker.session.timeout.ms connection.failed.authentication.delay.ms
    controller.quorum.election.timeout.ms controller.quorum.request.timeout.ms group.initial.rebalance.delay.ms
    group.max.session.timeout.ms group.min.session.timeout.ms log.index.interval.bytes log.index.size.max.bytes
    log.retention.hours log.retention.minutes log.roll.hours log.roll.jitter.hours log.segment.bytes
    max.connection.creation.rate message.max.bytes offset.metadata.max.bytes offsets.commit.timeout.ms
    offsets.retention.minutes offsets.topic.segment.bytes producer.id.expiration.ms remote.fetch.max.wait.ms
    replica.fetch.backoff.ms replica.fetch.max.bytes replica.fetch.min.bytes replica.fetch.response.max.bytes
    replica.fetch.wait.max.ms socket.request.max.bytes transaction.abort.timed.out.transaction.cleanup.interval.ms
    transaction.max.timeout.ms transaction.state.log.segment.bytes transactional.id.expiration.ms
"""
_TYPES: Final = {
    **dict.fromkeys(_INTS.split(), ConfigType.INT),
    "leader.imbalance.check.interval.seconds": ConfigType.LONG,
    "log.cleaner.dedupe.buffer.size": ConfigType.LONG,
    "log.cleanup.policy": ConfigType.LIST,
    "max.connections.per.ip.overrides": ConfigType.STRING,
    "offsets.topic.replication.factor": ConfigType.SHORT,
    "transaction.state.log.replication.factor": ConfigType.SHORT,
}
"""The broker's keys whose type in Kafka does not follow from their names and defaults."""
_OF_LISTS: Final = (AlterOperation.APPEND, AlterOperation.SUBTRACT)


def as_kafka_describes(config: DescribedConfig) -> DescribedConfig:
    """A broker's key has Kafka's type, if its value fits. One without a default has no value unless it is set itself."""
    value = config.value or ""
    if config.name in _TYPES and not (value.isdecimal() and int(value) > INT32_MAX):
        return replace(config, config_type=_TYPES[config.name])
    if config.name not in _WITHOUT_DEFAULT:
        return config
    given = tuple([each for each in config.synonyms if each.source != ConfigSource.DEFAULT_CONFIG])
    if any(each.name == config.name for each in given):
        return config
    return replace(config, value=None, source=given[0].source if given else config.source, synonyms=given)


def as_kafka_refuses(resource: AlterConfigsResource, answer: AlteredResource) -> AlteredResource:
    """Kafka has other codes for a broker's invalid value (KAFKA-13609), and for an unknown operation. May pause."""
    if resource.resource_type == ResourceType.BROKER:
        if answer.error_code is ErrorCode.INVALID_CONFIG and not any(
            each.operation in _OF_LISTS and each.name not in dynamic.LISTS for each in sliced(resource.configs)
        ):
            return replace(answer, error_code=ErrorCode.INVALID_REQUEST)
    elif answer.error_code is ErrorCode.INVALID_REQUEST and any(
        each.operation not in tuple(AlterOperation) for each in sliced(resource.configs)
    ):
        return replace(answer, error_code=ErrorCode.UNKNOWN_SERVER_ERROR)
    return answer
