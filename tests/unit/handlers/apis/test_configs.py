"""DescribeConfigs and IncrementalAlterConfigs as a broker answers them."""

from __future__ import annotations

import logging

import pytest

from raftkafka.broker.configs.kafka_answers import as_kafka_describes
from raftkafka.handlers.apis.configs import ConfigsHandler
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigs,
    AlterConfigsResource,
    AlterOperation,
    ConfigType,
    DescribeConfigs,
    DescribeConfigsResource,
    DescribedConfig,
    IncrementalAlterConfigs,
    ResourceType,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode

CLIENT = RequestContext(listener="PLAINTEXT", client_address="test")
KAFKA_CLIENT = RequestContext(listener="PLAINTEXT", client_address="test", kafka_version=1)
TOPIC, BROKER = int(ResourceType.TOPIC), int(ResourceType.BROKER)
LOGGERS = int(ResourceType.BROKER_LOGGER)
GROUPS = "raftkafka.groups"


@pytest.fixture
async def handler(world) -> ConfigsHandler:
    world.start_brokers(1)
    return ConfigsHandler(settings=world.settings, store=world.store, channel=world.channel)


def describe(handler, kind, name, *keys, synonyms=False):
    resource = DescribeConfigsResource(resource_type=kind, resource_name=name, configuration_keys=keys or None)
    (found,) = handler.describe(CLIENT, DescribeConfigs(resources=(resource,), include_synonyms=synonyms)).resources
    return found


def request(kind, name, key, value, **fields):
    resource = AlterConfigsResource(
        resource_type=kind, resource_name=name, configs=(AlterableConfig(name=key, value=value),)
    )
    return IncrementalAlterConfigs(resources=(resource,), **fields)


async def alter(handler, *what, **fields):
    (altered,) = (await handler.alter(CLIENT, request(*what, **fields))).resources
    return altered.error_code


async def test_what_was_altered_is_described(world, handler):
    world.create("t", 1)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    assert await alter(handler, TOPIC, "t", "retention.ms", "5", validate_only=True) is ErrorCode.NONE
    assert describe(handler, TOPIC, "t", "retention.ms").configs[0].value == str(world.settings.log.retention_ms)
    assert await alter(handler, TOPIC, "t", "retention.ms", "5") is ErrorCode.NONE
    assert await alter(handler, BROKER, "1", "log.retention.ms", "6") is ErrorCode.NONE
    assert await alter(handler, TOPIC, "t", "retention.ms", "soon") is ErrorCode.INVALID_CONFIG
    (config,) = describe(handler, TOPIC, "t", "retention.ms", synonyms=True).configs
    assert (config.value, [each.value for each in config.synonyms[:2]]) == ("5", ["5", "6"])
    assert describe(handler, TOPIC, "t", "retention.ms").configs[0].synonyms == ()


@pytest.mark.parametrize(
    ("kind", "name", "key", "operation", "code"),
    [
        (BROKER, "1", "log.retention.ms", AlterOperation.SET, ErrorCode.INVALID_REQUEST),
        (BROKER, "", "log.cleanup.policy", AlterOperation.APPEND, ErrorCode.INVALID_REQUEST),
        (BROKER, "1", "log.retention.ms", AlterOperation.APPEND, ErrorCode.INVALID_CONFIG),
        (BROKER, "1", "log.retention.ms", 9, ErrorCode.INVALID_REQUEST),
        (TOPIC, "t", "retention.ms", AlterOperation.SET, ErrorCode.INVALID_CONFIG),
        (TOPIC, "t", "retention.ms", 9, ErrorCode.UNKNOWN_SERVER_ERROR),
    ],
)
async def test_a_kafka_client_is_refused_with_kafkas_code(world, handler, kind, name, key, operation, code):
    world.create("t", 1)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    configs = (AlterableConfig(name=key, operation=operation, value="soon"),)
    resource = AlterConfigsResource(resource_type=kind, resource_name=name, configs=configs)
    (altered,) = (await handler.alter(KAFKA_CLIENT, IncrementalAlterConfigs(resources=(resource,)))).resources
    assert altered.error_code is code
    assert altered.error_message


async def test_a_kafka_client_sees_no_value_of_a_time_in_ms_until_it_is_set(world, handler):
    def values():
        keys = ("log.retention.hours", "log.retention.ms", "log.roll.ms")
        resource = DescribeConfigsResource(resource_type=BROKER, resource_name="1", configuration_keys=keys)
        (found,) = handler.describe(KAFKA_CLIENT, DescribeConfigs(resources=(resource,))).resources
        return [each.value for each in sorted(found.configs, key=lambda each: each.name)]

    assert values() == ["168", None, None]
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    assert await alter(handler, BROKER, "", "log.retention.ms", "6") is ErrorCode.NONE
    assert values() == ["168", "6", None]


@pytest.mark.parametrize(("value", "kind"), [("2147483647", ConfigType.INT), ("2147483648", ConfigType.LONG)])
def test_a_kafka_client_sees_kafkas_type_if_the_value_fits(value, kind):
    config = DescribedConfig(name="log.segment.bytes", value=value, source=4, config_type=ConfigType.LONG)
    assert as_kafka_describes(config).config_type is kind


async def test_nobody_to_decide_is_said_of_every_resource(world, handler):
    world.create("t", 1)
    assert await alter(handler, TOPIC, "t", "retention.ms", "5") is ErrorCode.NOT_CONTROLLER


@pytest.mark.parametrize(
    ("kind", "name", "code", "said"),
    [
        (TOPIC, "gone", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "does not exist"),
        (BROKER, "2", ErrorCode.INVALID_REQUEST, "expected 1 or empty string, but received 2"),
        (BROKER, "one", ErrorCode.INVALID_REQUEST, "must be a broker id or empty"),
        (LOGGERS, "2", ErrorCode.INVALID_REQUEST, "only its own loggers"),
        (LOGGERS, "", ErrorCode.INVALID_REQUEST, "only its own loggers"),
        (9, "1", ErrorCode.INVALID_REQUEST, "type 9"),
    ],
)
async def test_what_this_broker_cannot_describe_is_refused_with_the_reason(handler, kind, name, code, said):
    found = describe(handler, kind, name)
    assert found.error_code is code
    assert said in found.error_message


async def test_a_broker_describes_itself_and_the_default_of_all(handler):
    names = {each.name for each in describe(handler, BROKER, "1").configs}
    assert {"log.retention.ms", "num.partitions", "listeners"} <= names
    assert describe(handler, BROKER, "").configs == ()


@pytest.fixture
def levels(handler, caplog):
    """Reads the levels of `root` and one logger. caplog restores the levels that it has set."""
    for name in (GROUPS, "raftkafka.audit"):
        caplog.set_level(logging.NOTSET, name)
    caplog.set_level(logging.INFO, "raftkafka")
    return lambda: [each.value for each in describe(handler, LOGGERS, "1", "root", GROUPS).configs]


def of_loggers(*changes, name="1"):
    configs = tuple(AlterableConfig(name=key, operation=operation, value=value) for key, operation, value in changes)
    return AlterConfigsResource(resource_type=LOGGERS, resource_name=name, configs=configs)


async def codes(handler, *resources, **fields):
    response = await handler.alter(CLIENT, IncrementalAlterConfigs(resources=resources, **fields))
    return [each.error_code for each in response.resources]


async def test_a_logger_follows_root_unless_it_has_a_level(handler, levels, caplog):
    assert await alter(handler, LOGGERS, "1", GROUPS, "TRACE", validate_only=True) is ErrorCode.NONE
    assert levels() == ["INFO", "INFO"]
    assert await alter(handler, LOGGERS, "1", GROUPS, "TRACE") is ErrorCode.NONE
    assert await alter(handler, LOGGERS, "1", "root", "FATAL") is ErrorCode.NONE
    assert levels() == ["FATAL", "TRACE"]
    assert logging.getLogger(GROUPS).isEnabledFor(logging.DEBUG)
    assert await codes(handler, of_loggers((GROUPS, AlterOperation.DELETE, None))) == [ErrorCode.NONE]
    assert levels() == ["FATAL", "FATAL"]
    assert caplog.text.count('"event": "log level changed"') == 3


@pytest.mark.long
@pytest.mark.parametrize(
    ("change", "code"),
    [
        (("root", AlterOperation.SET, "debug"), ErrorCode.INVALID_CONFIG),
        (("root", AlterOperation.SET, "OFF"), ErrorCode.INVALID_CONFIG),
        (("root", AlterOperation.SET, None), ErrorCode.INVALID_REQUEST),
        (("root", AlterOperation.DELETE, None), ErrorCode.INVALID_REQUEST),
        (("root", AlterOperation.APPEND, "INFO"), ErrorCode.INVALID_REQUEST),
        ((GROUPS, AlterOperation.SET, "WARN"), ErrorCode.INVALID_REQUEST),
        (("kafka.server", AlterOperation.SET, "WARN"), ErrorCode.INVALID_CONFIG),
        (("raftkafka.audit", AlterOperation.SET, "WARN"), ErrorCode.INVALID_CONFIG),
    ],
)
async def test_one_wrong_change_leaves_all_levels_alone(handler, levels, change, code):
    assert await codes(handler, of_loggers((GROUPS, AlterOperation.SET, "DEBUG"), change)) == [code]
    assert levels() == ["INFO", "INFO"]


async def test_levels_need_no_controller_and_share_a_request_with_other_resources(handler, levels):
    debug = (GROUPS, AlterOperation.SET, "DEBUG")
    topic = request(TOPIC, "t", "retention.ms", "5").resources[0]
    assert await codes(handler, of_loggers(debug), of_loggers(debug)) == [ErrorCode.INVALID_REQUEST] * 2
    found = await codes(handler, of_loggers(debug, name="2"), topic, of_loggers(debug))
    assert found == [ErrorCode.INVALID_REQUEST, ErrorCode.NOT_CONTROLLER, ErrorCode.NONE]
    assert levels() == ["INFO", "DEBUG"]


async def test_the_older_alter_configs_changes_no_levels(world, handler, levels):
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    older = AlterConfigs(resources=(of_loggers((GROUPS, AlterOperation.SET, "DEBUG")),))
    assert (await handler.replace(CLIENT, older)).resources[0].error_code is ErrorCode.INVALID_REQUEST
    assert levels() == ["INFO", "INFO"]
