"""Which names a link selects, and what becomes of the source's configs."""

from __future__ import annotations

import pytest

from raftkafka.broker.links.configs import mirrored_configs
from raftkafka.broker.links.selection import Selection
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.settings.values import LogSettings
from raftkafka.ports.source import SourceConfig, SourceTopic


@pytest.mark.parametrize(
    ("patterns", "selected"),
    [
        ((".*",), "a aa ab"),
        (("a",), "a"),
        (("a, ab",), "a ab"),
        (("a{1,2}",), "a aa"),
        (("a[,b]", "aa"), "aa ab"),
        ((), ""),
    ],
)
def test_patterns_match_whole_names_and_no_internal_topic(patterns, selected):
    selection = Selection(LinkSettings(bootstrap_servers="", topics=patterns, excluded_topics=(".*c",)))
    names = ("a", "aa", "ab", "ac", "__consumer_offsets", "__share_group_state")
    assert [each for each in names if selection.has_topic(SourceTopic(name=each))] == selected.split()


def test_a_group_may_have_any_characters():
    assert Selection(LinkSettings(bootstrap_servers="")).has_group("주문\n처리")


def test_inherited_configs_move_only_if_they_matter_and_differ():
    theirs = {
        "retention.ms": SourceConfig("-1", False),
        "cleanup.policy": SourceConfig("delete", False),
        "segment.bytes": SourceConfig("2048", False),
        "segment.ms": SourceConfig("5", True),
        "leader.replication.throttled.replicas": SourceConfig("0:7", True),
        "message.format.version": SourceConfig("2.4-IV1", True),
        "remote.storage.enable": SourceConfig("true", True),
    }
    configs, [refusal] = mirrored_configs(theirs, LogSettings())
    assert configs == {"retention.ms": "-1", "segment.ms": "5"}
    assert "remote.storage.enable" in refusal


@pytest.mark.parametrize("value", ["-1", "-5", "-1000"])
def test_any_negative_size_means_no_limit(value):
    assert mirrored_configs({"retention.bytes": SourceConfig(value, True)}, LogSettings()) == (
        {"retention.bytes": "-1"},
        [],
    )
