"""Store configs in AlterConfigs and IncrementalAlterConfigs reload a listener or are refused, and are never stored."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.handlers.apis.configs import ConfigsHandler
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigs,
    AlterConfigsResource,
    AlterOperation,
    IncrementalAlterConfigs,
    ResourceType,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ConfigurationError, ErrorCode
from raftkafka.settings.tls import StoreSettings, TlsSettings

CLIENT = RequestContext(listener="CLIENT", client_address="test")
OWN = "listener.name.client.ssl."
SAME = {f"{OWN}keystore.location": "node.jks"}
OTHER = {"log.retention.ms": "6"}
PLACEHOLDER = "${file:secrets:store}"


class Listener:
    reloads = 0
    problem = None

    def reload(self, *, validate_only):
        if self.problem:
            raise ConfigurationError(self.problem)
        self.reloads += not validate_only


@pytest.fixture
def listener():
    return Listener()


@pytest.fixture
async def alter(world, listener):
    world.start_brokers(1, 2)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    tls = TlsSettings(
        keystore=StoreSettings(location=Path("node.jks"), password="old secret"),
        truststore=StoreSettings(location=Path("ca.pem")),
    )
    settings = replace(world.settings, tls=(("CLIENT", tls),), given=(("ssl.keystore.password", PLACEHOLDER),))
    handler = ConfigsHandler(settings=settings, store=world.store, channel=world.channel, tls={"CLIENT": listener})

    async def send(values, *, broker="1", kind=IncrementalAlterConfigs, operation=AlterOperation.SET, **fields):
        configs = tuple(AlterableConfig(name=name, value=value, operation=operation) for name, value in values.items())
        resource = AlterConfigsResource(resource_type=ResourceType.BROKER, resource_name=broker, configs=configs)
        handle = handler.replace if kind is AlterConfigs else handler.alter
        (answer,) = (await handle(CLIENT, kind(resources=(resource,), **fields))).resources
        return answer

    return send


@pytest.mark.parametrize(
    "values",
    [
        SAME,
        {f"{OWN}truststore.location": str(Path("ca.pem").absolute())},
        {
            **SAME,
            f"{OWN}keystore.type": "JKS",
            f"{OWN}keystore.password": "old secret",
            f"{OWN}key.password": "old secret",
        },
        {f"{OWN}keystore.password": PLACEHOLDER},
    ],
)
async def test_the_values_in_force_reload_and_are_not_stored(world, listener, alter, values):
    assert (await alter(values, validate_only=True)).error_code is ErrorCode.NONE
    assert (await alter(values, operation=AlterOperation.DELETE)).error_code is ErrorCode.NONE
    assert listener.reloads == 0
    for kind in (IncrementalAlterConfigs, AlterConfigs):
        assert (await alter({**values, **OTHER}, kind=kind)).error_code is ErrorCode.NONE
    assert listener.reloads == 2
    assert world.store.image.broker_configs == {1: OTHER}


@pytest.mark.parametrize(
    ("values", "broker", "message"),
    [
        ({f"{OWN}keystore.location": "new.jks"}, "1", "move the new file over node.jks"),
        ({**SAME, f"{OWN}keystore.password": "new secret"}, "1", "cannot get a new value"),
        ({f"{OWN}keystore.key": "a secret"}, "1", "cannot get a new value"),
        ({f"{OWN}keystore.type": "PKCS11"}, "1", "is none of"),
        ({**SAME, f"{OWN}client.auth": "none"}, "1", "Cannot update these configs dynamically"),
        ({"ssl.keystore.location": "node.jks"}, "1", "using the listener prefix"),
        ({"listener.name.other.ssl.keystore.location": "node.jks"}, "1", "no listener OTHER with TLS"),
        (SAME, "", "broker id must be specified"),
        (SAME, "2", "Unexpected broker id"),
        (SAME, "1", "node.jks: is empty"),
    ],
)
async def test_a_refusal_changes_nothing_and_shows_no_secret(world, listener, alter, values, broker, message):
    listener.problem = message if "empty" in message else None
    answer = await alter({**values, **OTHER}, broker=broker)
    assert answer.error_code is ErrorCode.INVALID_REQUEST
    assert message in answer.error_message
    assert "secret" not in answer.error_message
    assert (listener.reloads, world.store.image.broker_configs) == (0, {})


@pytest.mark.parametrize("broker", ["1", "2", ""])
@pytest.mark.parametrize("key", [f"{OWN}keystore.location", "ssl.keystore.location"])
async def test_deleting_a_store_succeeds_and_reloads_nothing(listener, alter, key, broker):
    assert (await alter({key: ""}, broker=broker, operation=AlterOperation.DELETE)).error_code is ErrorCode.NONE
    assert listener.reloads == 0
