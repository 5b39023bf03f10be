"""Group configs: decided, applied, kept in snapshots, and read by the coordinator."""

from __future__ import annotations

import json

import pytest

from raftkafka.broker.configs.view import ConfigView, GroupConfigsView
from raftkafka.coordinators.groups.configs import GroupConfigs
from raftkafka.metadata import snapshot
from raftkafka.metadata.apply import apply
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.commands import AlterGroupConfigs
from raftkafka.metadata.decide.configs import decide_alter_configs
from raftkafka.metadata.group_configs import (
    GROUP_CONFIGS,
    GROUP_ID_CHARS_MAX,
    GROUPS_MAX,
    VALUE_CHARS_MAX,
    why_not_for_group,
)
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigsResource,
    AlterOperation,
    IncrementalAlterConfigs,
    ResourceType,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.settings.values import ConsumerGroupSettings, GroupSettings, Settings, ShareGroupSettings
from tests.support.group_configs.questions import RECORDED, VALUES

SESSION, HEARTBEAT = "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"


def alter(cluster, groups, **fields):
    """The error code of each group. None deletes a config."""
    resources = [
        AlterConfigsResource(
            resource_type=ResourceType.GROUP,
            resource_name=group,
            configs=tuple(
                AlterableConfig(name=name, value=value, operation=AlterOperation(value is None))
                for name, value in configs.items()
            ),
        )
        for group, configs in groups.items()
    ]
    decision = decide_alter_configs(cluster.image, IncrementalAlterConfigs(resources=tuple(resources), **fields))
    if decision.commands:
        cluster.apply(*decision.commands)
    return [each.error_code for each in decision.respond(cluster.image).resources]


def test_every_config_takes_the_values_that_kafka_takes():
    settings = GroupSettings(consumer=ConsumerGroupSettings(session_timeout_ms=50_000, min_session_timeout_ms=4_000))
    ours = {
        f"values of {name}": [each for each in VALUES if not why_not_for_group({name: each.strip()}, settings)]
        for name, config in GROUP_CONFIGS.items()
        if not config.ours
    }
    assert ours == {key: each for key, each in json.loads(RECORDED.read_bytes()).items() if key.startswith("values")}


def test_a_refused_group_is_unchanged_and_the_others_change(cluster):
    groups = {
        "a": {SESSION: " 50000 "},
        "b": {SESSION: "50000", HEARTBEAT: "1"},
        "c": {"errors.deadletterqueue.topic.name": "x" * (VALUE_CHARS_MAX + 1)},
        "d": {SESSION: "50000", "unknown": "1"},
        "e" * (GROUP_ID_CHARS_MAX + 1): {SESSION: "50000"},
    }
    assert alter(cluster, groups) == [ErrorCode.NONE, *[ErrorCode.INVALID_CONFIG] * 4]
    assert cluster.image.group_configs == {"a": {SESSION: "50000"}}
    assert alter(cluster, {"a": {SESSION: None, "unknown": None}}) == [ErrorCode.NONE]
    assert cluster.image.group_configs == {}


@pytest.mark.long
def test_the_number_of_groups_is_limited(cluster):
    cluster.apply(*[AlterGroupConfigs(group_id=str(at), configs={SESSION: "50000"}) for at in range(GROUPS_MAX - 1)])
    codes = alter(cluster, {"last": {SESSION: "50000"}, "more": {SESSION: "50000"}, "0": {SESSION: "50001"}})
    assert codes == [ErrorCode.NONE, ErrorCode.POLICY_VIOLATION, ErrorCode.NONE]
    command = AlterGroupConfigs(group_id="more", configs={SESSION: "50000"})
    assert apply(cluster.image, 1_000, command).error is ErrorCode.POLICY_VIOLATION


def test_a_snapshot_and_the_changes_carry_group_configs(cluster):
    before = cluster.image
    applied = apply(before, 1_000, AlterGroupConfigs(group_id="é", configs={SESSION: "50000"}))
    assert snapshot.decode(snapshot.encode(applied.image)) == applied.image != before
    assert applied.changes == Changes.between(before, applied.image) == Changes(group_configs=True)
    assert Changes().merged(applied.changes)


def test_the_coordinator_follows_changes_within_its_own_bounds(cluster):
    settings = ConsumerGroupSettings(max_session_timeout_ms=55_000, max_size=3)
    configs = GroupConfigs(settings, ShareGroupSettings())
    alter(cluster, {"g": {SESSION: "60000", "share.session.timeout.ms": "46000"}})
    found = configs.of(cluster.image, "g")
    assert (found.session_timeout_ms, found.heartbeat_interval_ms, found.max_size) == (55_000, None, 3)
    alter(cluster, {"other": {SESSION: "50000"}})
    assert configs.of(cluster.image, "g") is found
    alter(cluster, {"g": {SESSION: None, HEARTBEAT: "6000", "consumer.assignment.interval.ms": "0"}})
    found = configs.of(cluster.image, "g")
    assert (found.session_timeout_ms, found.heartbeat_interval_ms, found.assignment_interval_ms) == (45_000, 6_000, 0)
    assert configs.of(cluster.image, "unknown") == settings


def test_a_heartbeat_interval_of_a_whole_session_is_ignored(cluster):
    times = {"session_timeout_ms": 3_000, "heartbeat_interval_ms": 3_000}
    configs = GroupConfigs(ConsumerGroupSettings(**times), ShareGroupSettings(**times))
    assert configs.share_of(cluster.image, "g").heartbeat_interval_ms is None
    assert configs.of(cluster.image, "g").heartbeat_interval_ms is None


def test_a_share_group_follows_its_configs_within_the_brokers_bounds(cluster):
    configs = GroupConfigs(ConsumerGroupSettings(), ShareGroupSettings(max_delivery_count_limit=7))
    own = {
        SESSION: "50000",
        "share.delivery.count.limit": "10",
        "share.auto.offset.reset": "by_duration:PT1H",
        "share.retry.backoff.ms": "250",
        "errors.deadletterqueue.topic.name": "dlq.jobs",
        "errors.deadletterqueue.copy.record.enable": "TRUE",
    }
    assert alter(cluster, {"g": own}) == [ErrorCode.NONE]
    assert configs.share_of(cluster.image, "g") is configs.share_of(cluster.image, "g")
    assert configs.share_of(cluster.image, "g") == ShareGroupSettings(
        max_delivery_count_limit=7,
        delivery_count_limit=7,
        auto_offset_reset="by_duration:PT1H",
        retry_backoff_ms=250,
        dead_letter_topic="dlq.jobs",
        copies_records=True,
    )


def test_a_stored_value_that_this_release_cannot_read_leaves_the_default(cluster):
    cluster.apply(AlterGroupConfigs(group_id="g", configs=dict.fromkeys([*GROUP_CONFIGS, "share.new"], "__new")))
    configs = GroupConfigs(ConsumerGroupSettings(), ShareGroupSettings())
    assert configs.share_of(cluster.image, "g") == ShareGroupSettings()
    assert configs.of(cluster.image, "g") == ConsumerGroupSettings()


def test_the_brokers_settings_bound_the_configs_of_share_groups():
    short = {"share.record.lock.duration.ms": "100"}
    lowered = GroupSettings(share=ShareGroupSettings(min_record_lock_duration_ms=100, min_session_timeout_ms=1))
    assert "group.share.{min,max}.record.lock.duration.ms" in why_not_for_group(short, GroupSettings())
    assert why_not_for_group(short, lowered) is None
    assert "must be greater than" in why_not_for_group({"share.session.timeout.ms": "5000"}, lowered)
    assert why_not_for_group({"share.retry.backoff.ms": "-1"}, lowered)


def test_our_own_configs_are_described_if_they_are_set_or_named(cluster):
    first, longest = "share.retry.backoff.ms", "share.retry.backoff.max.ms"
    alter(cluster, {"g": {first: "250"}})
    view = GroupConfigsView(ConfigView(settings=Settings(), image=cluster.image), lambda config: config)
    assert [(each.name, each.value) for each in view.of("g", None) if "backoff" in each.name] == [(first, "250")]
    assert [each.value for each in view.of("g", (longest,))] == ["300000"]
