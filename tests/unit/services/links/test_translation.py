"""Which names a link selects, and what becomes of the source's configs."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from raftkafka.model.api.links import LinkSettings
from raftkafka.ports.source import SourceConfig, SourceTopic
from raftkafka.services.links.controller.metadata.config_translation import mirrored_configs
from raftkafka.services.links.controller.selection import Selection
from raftkafka.settings.values import LogSettings
from raftkafka.storage.config import log_config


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
        "vendor.tier.enable": SourceConfig("true", True),
    }
    configs, [refusal] = mirrored_configs(theirs, LogSettings())
    assert configs == {"retention.ms": "-1", "segment.ms": "5"}
    assert "vendor.tier.enable" in refusal


@pytest.mark.parametrize("value", ["-1", "-5", "-1000"])
def test_any_negative_size_means_no_limit(value):
    assert mirrored_configs({"retention.bytes": SourceConfig(value, True)}, LogSettings()) == (
        {"retention.bytes": "-1"},
        [],
    )


NO_LIMIT = 2**63 - 1
HOUR = 3_600_000


@pytest.mark.parametrize("is_own", [False, True])
@pytest.mark.parametrize("ours", [LogSettings(), LogSettings(timestamp_difference_max_ms=7, timestamp_before_max_ms=3)])
@pytest.mark.parametrize(
    ("release", "limits", "before_and_after"),
    [
        ("2.4", {"difference": NO_LIMIT}, (NO_LIMIT, NO_LIMIT)),
        ("2.4", {"difference": 24 * HOUR}, (24 * HOUR, 24 * HOUR)),
        ("3.6", {"difference": NO_LIMIT, "before": NO_LIMIT, "after": NO_LIMIT}, (NO_LIMIT, NO_LIMIT)),
        ("3.6", {"difference": 50, "before": NO_LIMIT, "after": NO_LIMIT}, (50, 50)),
        ("3.6", {"difference": 50, "before": 10, "after": NO_LIMIT}, (10, 50)),
        ("3.6", {"difference": 50, "before": NO_LIMIT, "after": HOUR}, (50, HOUR)),
        ("3.6", {"difference": 0, "before": 90, "after": 0}, (90, 0)),
        ("4.0", {"before": NO_LIMIT, "after": HOUR}, (NO_LIMIT, HOUR)),
        ("raftkafka", {"difference": 50, "before": NO_LIMIT, "after": HOUR}, (50, 50)),
    ],
)
def test_a_mirror_takes_the_same_timestamps_as_its_source(release, limits, before_and_after, ours, is_own):
    theirs = {f"message.timestamp.{name}.max.ms": SourceConfig(str(each), is_own) for name, each in limits.items()}
    if release in ("2.4", "3.6"):
        theirs["message.format.version"] = SourceConfig("3.0-IV1", False)
    configs, refusals = mirrored_configs(theirs, ours)
    mirror = log_config(ours, configs)
    assert ((mirror.timestamp_before_max_ms, mirror.timestamp_after_max_ms), refusals) == (before_and_after, [])


def test_defaults_here_neither_refuse_a_batch_nor_lose_records_that_the_source_keeps():
    inherited = {
        "segment.bytes": "1073741824",
        "max.message.bytes": "1048588",
        "unclean.leader.election.enable": "false",
    }
    theirs = {name: SourceConfig(value, False) for name, value in inherited.items()}
    assert mirrored_configs(theirs, LogSettings(segment_bytes=2 << 20)) == ({}, [])
    configs, _ = mirrored_configs(theirs, LogSettings(segment_bytes=1 << 19, unclean_leader_election_enable=True))
    assert configs == {"segment.bytes": "1073741824", "unclean.leader.election.enable": "false"}


@pytest.mark.parametrize(
    ("topics", "excluded", "follows"),
    [(("t",), (), True), (("u",), (), False), ((".*",), ("t",), False), (("t",), ("__schedule.*",), False)],
)
def test_a_default_schedule_follows_with_its_target(topics, excluded, follows):
    selection = Selection(LinkSettings(bootstrap_servers="source:9092", topics=topics, excluded_topics=excluded))
    assert selection.has_topic(SimpleNamespace(name="__schedule.t", is_internal=False)) == follows
    assert selection.has_topic(SimpleNamespace(name="__schedule.__retry.g.t", is_internal=True)) == follows
    assert selection.has_topic(SimpleNamespace(name="__retry.g.t", is_internal=True)) == (
        follows or "__schedule.*" in excluded
    )


@pytest.mark.parametrize("name", ["tasks-cron.mails", "tasks-marks.mails", "tasks-results.mails"])
def test_the_state_of_a_queue_follows_with_it(name):
    for queue, follows in (("tasks.mails", True), ("tasks.other", False)):
        selection = Selection(LinkSettings(bootstrap_servers="source:9092", topics=(queue,)))
        assert selection.has_topic(SourceTopic(name=name, is_internal=False)) == follows


@pytest.mark.parametrize(("name", "follows"), [("__schedule.t", True), ("__retry.g", True), ("__other", False)])
def test_a_link_follows_a_topic_that_is_internal_only_to_hide_it(name, follows):
    selection = Selection(LinkSettings(bootstrap_servers="east:9092", topics=(".*",)))
    assert selection.has_topic(SourceTopic(name=name, is_internal=True)) == follows
