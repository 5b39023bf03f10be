"""`max.connections.per.ip` may be 0 only beside overrides, whichever of file, default and broker sets each."""

from dataclasses import replace

import pytest

from raftkafka.metadata.decide.configs import why_not_on_broker
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.dynamic import overlaid
from raftkafka.settings.validate import validate
from raftkafka.settings.values import Settings

ZERO = {"max.connections.per.ip": "0"}
LIST = {"max.connections.per.ip.overrides": "192.0.2.7:5"}


@pytest.mark.parametrize(
    ("file", "stored", "node_id", "configs", "is_refused"),
    [
        ({}, {}, 1, ZERO, True),
        ({}, {}, ALL_BROKERS, ZERO, True),
        ({}, {}, 1, ZERO | LIST, False),
        (LIST, {}, ALL_BROKERS, ZERO, False),
        ({}, {ALL_BROKERS: LIST}, 1, ZERO, False),
        ({}, {ALL_BROKERS: LIST, 1: ZERO}, ALL_BROKERS, {}, True),
        ({}, {1: ZERO | LIST}, 1, ZERO, True),
        ({}, {1: ZERO}, 1, ZERO | {"log.retention.ms": "5"}, False),
    ],
)
def test_a_limit_of_0_needs_overrides(file, stored, node_id, configs, is_refused):
    image = replace(Image.empty(), broker_configs=stored)
    why = why_not_on_broker(image, overlaid(Settings(), file), node_id, configs)
    assert "can be set to zero only if" in why if is_refused else why is None


def test_the_file_has_the_same_rule():
    validate(overlaid(Settings(), ZERO | LIST))
    with pytest.raises(ConfigurationError, match="can be set to zero only if"):
        validate(overlaid(Settings(), ZERO))
