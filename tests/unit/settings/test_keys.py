"""The table of keys agrees with the values it fills."""

from __future__ import annotations

import re
from dataclasses import fields, replace
from operator import attrgetter
from pathlib import Path

import pytest

from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.settings import keys, security_keys, topics
from raftkafka.settings.kafka_keys import EXPLAINED, UNUSED, ZOOKEEPER_KEYS
from raftkafka.settings.keys import BY_NAME, KEYS
from raftkafka.settings.keys.key import Key
from raftkafka.settings.topics import TOPIC_CONFIGS
from raftkafka.settings.values import Settings

NOT_FROM_A_KEY = {
    "http_auth_token",
    "cluster_secret",
    "origin",
    "founding",
    "founding_file",
    "founding_objection",
    "mark_file",
    "is_disposable",
    "election_timeout_max_ms",
    "log",
    "groups",
    "transactions",
    "replica",
    "controller",
    "network",
    "zookeeper",
    "tracing",
    "consumer",
    "share",
    "authorizer",
    "object_store",
    "tls",
    "sasl",
    "given",
    "dropped_guards",
    "wider_access",
}


def part_of(key: Key) -> object:
    return attrgetter(key.section)(Settings()) if key.section else Settings()


@pytest.mark.long
@pytest.mark.parametrize("key", KEYS, ids=lambda key: key.name)
def test_every_row_fills_an_existing_field(key: Key) -> None:
    part = part_of(key)
    assert replace(part, **{key.field: getattr(part, key.field)}) == part  # type: ignore[type-var]


def test_every_field_has_a_key() -> None:
    settings = Settings()
    parts = [
        settings,
        settings.log,
        settings.groups,
        settings.groups.consumer,
        settings.groups.share,
        settings.transactions,
        settings.replica,
        settings.controller,
        settings.network,
        settings.zookeeper,
        settings.tracing,
        settings.authorizer,
        settings.object_store,
    ]
    wanted = {field.name for part in parts for field in fields(part)} - NOT_FROM_A_KEY
    wanted -= {config.field for config in GROUP_CONFIGS.values() if not config.broker_key}
    wanted -= {config.field for config in TOPIC_CONFIGS.values() if config.broker is None}
    assert {key.field for key in KEYS} == wanted


def test_names_are_unique_and_no_used_key_is_called_unused() -> None:
    assert len(BY_NAME) == len(KEYS)
    assert not BY_NAME.keys() & (UNUSED | EXPLAINED.keys() | ZOOKEEPER_KEYS)


IN_THE_UNIT_OF_ITS_FIELD = [
    key
    for key in KEYS
    if isinstance(getattr(part_of(key), key.field), int) and not key.name.endswith((".hours", ".minutes"))
]


@pytest.mark.long
@pytest.mark.parametrize("key", IN_THE_UNIT_OF_ITS_FIELD, ids=lambda key: key.name)
def test_defaults_pass_their_own_parser(key: Key) -> None:
    default = getattr(part_of(key), key.field)
    assert key.parse(str(default)) == default


def test_a_search_for_the_name_of_a_key_finds_its_definition() -> None:
    source = "".join(path.read_text() for each in (keys, topics) for path in Path(each.__file__).parent.glob("*.py"))
    assert [key.name for key in KEYS if f'"{key.name}"' not in source] == []


def test_a_search_for_the_name_of_a_security_key_finds_its_definition() -> None:
    words = set(re.findall(r"[\w.]+", Path(security_keys.__file__).read_text()))
    assert security_keys.SECURITY_KEYS.keys() <= words
