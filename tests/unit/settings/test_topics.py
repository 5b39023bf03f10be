"""One declaration of a topic config reaches everything that depends on it, and a faulty one fails."""

from __future__ import annotations

import re
from dataclasses import fields, replace
from pathlib import Path

import pytest

import raftkafka
from raftkafka.model.frozen import frozen
from raftkafka.services.links.controller.metadata.config_translation import is_needed
from raftkafka.settings.dynamic import not_dynamic, overlaid
from raftkafka.settings.load import load
from raftkafka.settings.topics import TOPIC_CONFIGS, broker_value, by_name, overridden
from raftkafka.settings.topics.declaration import declared_in
from raftkafka.settings.topics.logs import LogValues
from raftkafka.settings.topics.others import TopicValues
from raftkafka.settings.values import LogSettings, Settings

WITH_BROKER_KEY = [config for config in TOPIC_CONFIGS.values() if config.broker is not None]


def another_value(config):
    candidates = (*config.accepted.choices, "2048", "0.25", "compact", "true", "false", str(config.accepted.bounds[0]))
    return next(each for each in candidates if each != config.default and config.accepted.check(each) is None)


def test_the_topic_overrides_the_broker_key_which_overrides_the_default():
    for config in WITH_BROKER_KEY:
        other = another_value(config)
        assert broker_value(LogSettings(), config.name) == config.default
        broker = load(f"{config.broker.name}={other}", source="server.properties").settings.log
        assert broker_value(overridden(broker, {}), config.name) == other
        assert overridden(broker, {config.name: config.default}) == LogSettings()


def test_a_broker_key_is_dynamic_if_its_config_declares_so():
    for config in WITH_BROKER_KEY:
        key, other = config.broker, another_value(config)
        in_force = broker_value(overlaid(Settings(), {key.name: other}).log, config.name)
        assert in_force == (other if key.is_dynamic else config.default)
        assert (not_dynamic([key.name]) is None) == key.is_dynamic
        assert all(not_dynamic([each]) for each in key.coarser)


def test_a_mirror_inherits_only_a_value_that_differs_from_ours():
    for config in TOPIC_CONFIGS.values():
        if config.mirror_inherits:
            assert is_needed(config.name, another_value(config), {}, LogSettings())
            assert not is_needed(config.name, config.default, {}, LogSettings())


def test_the_field_of_each_config_is_read():
    """`log_config` fills every field, so that alone does not give a config its effect."""
    package = Path(raftkafka.__file__).parent
    paths = [
        path
        for folder in ("broker", "coordinators", "handlers", "services", "record", "storage")
        for path in (package / folder).rglob("*.py")
    ]
    source = "".join(path.read_text(encoding="utf-8") for path in paths)
    unread = [each.name for each in fields(TopicValues) if not re.search(rf"\.{each.name}\b", source)]
    assert not unread, "use these fields, or declare their configs as ignored"


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ({"name": "retention.ms"}, "declared twice"),
        ({"meaning": ""}, "no description"),
        ({"default": "0"}, "refuses its own default"),
    ],
    ids=["name", "meaning", "default"],
)
def test_a_faulty_declaration_is_refused(fault, message):
    with pytest.raises(ValueError, match=message):
        by_name([TOPIC_CONFIGS["retention.ms"], replace(TOPIC_CONFIGS["segment.ms"], **fault)])


def test_a_field_without_a_declaration_is_refused():
    @frozen
    class Values(LogValues):
        forgotten_ms: int = 0

    with pytest.raises(TypeError, match="forgotten_ms declares no topic config"):
        list(declared_in(Values))
