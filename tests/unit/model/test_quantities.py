"""Durations and sizes become exact numbers, plain numbers stay, and no unit is guessed."""

from __future__ import annotations

import re

import pytest

from raftkafka.metadata import quotas
from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.model.quantities import plain_value, unit_of
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.topics import TOPIC_CONFIGS


@pytest.mark.parametrize(
    ("key", "value", "number"),
    [
        ("retention.ms", "7d", 604_800_000),
        ("retention.ms", "1d2h3m4s5ms", 93_784_005),
        ("retention.ms", "5m", 300_000),
        ("retention.ms", "5ms", 5),
        ("retention.ms", "1.1h", 3_960_000),
        ("retention.ms", "PT2H", 7_200_000),
        ("retention.ms", "9223372036854775807ms", 2**63 - 1),
        ("log.retention.hours", "7d", 168),
        ("log.retention.minutes", "2h", 120),
        ("quota.window.size.seconds", "1m", 60),
        *(("retention.bytes", f"3{name}B", 3 * 1000**power) for power, name in enumerate(("", *"KMGT"))),
        *(("retention.bytes", f"3{name}iB", 3 * 1024**power) for power, name in enumerate("KMGT", start=1)),
        ("retention.bytes", "1.5kB", 1_500),
        ("producer_byte_rate", "1MiB", 2**20),
        ("leader.replication.throttled.rate", "10MB/s", 10**7),
    ],
)
def test_a_value_is_converted_to_the_unit_of_its_key(key, value, number):
    assert plain_value(key, value) == str(number)


@pytest.mark.parametrize("value", ["0", "-1", "007", "1.5", "1e6", "2.5E-3", "", "soon"])
def test_a_value_without_a_unit_stays(value):
    assert plain_value("retention.ms", value) == plain_value("producer_byte_rate", value) == value


@pytest.mark.parametrize("key", ["ssl.key.password", "group.max.size", "connection_creation_rate", "algorithms"])
def test_the_value_of_a_key_without_a_unit_stays(key):
    assert plain_value(key, "7d") == "7d"


@pytest.mark.parametrize(
    ("key", "values", "words"),
    [
        ("retention.ms", ("1M", "7D", "1y", "1mo", "1h1d", "1h30", "7 d", "1GB", "P1M"), "is not a duration like"),
        ("retention.bytes", ("10G", "10Gi", "10gb", "10Gb", "10m", "1EB", "1MB/s"), "is not a size like"),
        ("retention.ms", ("0.5ms",), "is not a whole number of milliseconds"),
        ("log.retention.hours", ("90m",), "is not a whole number of hours"),
        ("retention.bytes", ("0.1KiB",), "is not a whole number of bytes"),
    ],
)
def test_an_ambiguous_or_wrong_unit_is_refused(key, values, words):
    for value in values:
        with pytest.raises(ValueError, match=re.escape(f"{key}: {value!r} {words}")):
            plain_value(key, value)


def test_every_key_that_speaks_of_a_unit_has_one():
    keys = {*BY_NAME, *TOPIC_CONFIGS, *GROUP_CONFIGS, *quotas.KEYS}
    suspects = {key for key in keys if re.search(r"[._](ms|seconds?|minutes|hours|bytes?|size|rate)([._]|$)", key)}
    assert {key for key in suspects if unit_of(key) is None} == {
        "controller_mutation_rate",
        "group.consumer.max.size",
        "group.max.size",
        "group.share.max.size",
        "max.connection.creation.rate",
        "share.delivery.rate",  # its value has its own unit, as in 10/s
    }
