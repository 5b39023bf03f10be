"""What a check concludes from the settings, the configs and the pace of a source."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.configs.view import ConfigView
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.metadata.links import Link, Mirror
from raftkafka.model.api.links import LinkSettings, MirrorState
from raftkafka.model.errors import ErrorCode
from raftkafka.ports.source import SourceConfig
from raftkafka.services.links.controller.survey import limits, promotion
from raftkafka.services.links.controller.survey.findings import SENTENCES_MAX, Findings
from raftkafka.settings.values import AuthorizerSettings, Settings

GUARDED = Settings(authorizer=AuthorizerSettings(class_name="StandardAuthorizer", super_users=("User:a",)))


def differences(changed, ours=None, kinds=("classic", "consumer", "share")):
    """The source has our settings, except for `changed`."""
    ours = ours or Settings()
    described = {each.name: each.value for each in ConfigView(settings=ours, image=Image.empty()).of_broker()}
    theirs = {name: SourceConfig(value, False) for name, value in (described | changed).items() if value is not None}
    context = SimpleNamespace(live=SimpleNamespace(file=ours, log=ours.log), store=SimpleNamespace(image=Image.empty()))
    found = Findings()
    limits.examine(found, context, theirs, kinds=kinds)
    return [each.message for each in found.listed()]


@pytest.mark.parametrize("ours", [Settings(), GUARDED])
def test_equal_settings_are_no_finding(ours):
    assert differences({}, ours) == []


@pytest.mark.long
@pytest.mark.parametrize("name", [name for each in limits._MAXIMA.values() for name in each])
def test_only_a_higher_maximum_is_named(name):
    [message] = differences({name: str(1 << 40)})
    assert message.startswith(f"{name} is {1 << 40} at the source")
    assert differences({name: "1"}) == differences({name: "unknown"}) == []


def test_values_have_the_unit_of_their_key():
    assert "10081 at the source and 10080 here" in differences({"offsets.retention.minutes": "10081"})[0]


def test_the_limits_of_a_kind_of_group_matter_only_if_the_source_has_one():
    changed = {"group.share.max.size": "900", "group.consumer.assignors": "uniform,com.example.Sticky"}
    assert [len(differences(changed, kinds=each)) for each in (["classic"], ["share"], ["consumer"])] == [0, 1, 1]


@pytest.mark.parametrize(
    ("name", "value", "ours"),
    [
        ("group.min.session.timeout.ms", "1000", Settings()),
        ("auto.create.topics.enable", "true", replace(Settings(), auto_create_topics_enable=False)),
        ("delete.topic.enable", "true", replace(Settings(), delete_topic_enable=False)),
        ("transaction.two.phase.commit.enable", "true", Settings()),
        ("allow.everyone.if.no.acl.found", "true", GUARDED),
        ("super.users", "User:a; User:b", GUARDED),
    ],
)
def test_what_only_the_source_allows_is_named(name, value, ours):
    [message] = differences({name: value}, ours)
    assert message.startswith(name)


def test_rights_matter_only_with_an_authorizer_here():
    assert differences({"allow.everyone.if.no.acl.found": "true", "super.users": "User:b"}) == []
    assert "need ACLs here" in differences({"authorizer.class.name": ""}, GUARDED)[0]


@pytest.mark.parametrize(
    ("groups_s", "others_s", "round_trip_s", "said"),
    [
        (1.0, 0.5, 0.04, None),
        (5.0, 0.0, 0.0, "pause for about 11 s"),
        (1.0, 0.0, 0.5, "pause for about 11 s"),
        (12.0, 2.0, 0.0, "cannot end"),
    ],
)
def test_the_pace_of_the_source_predicts_the_promotion(groups_s, others_s, round_trip_s, said):
    found = Findings()
    promotion.examine_pace(found, groups_s=groups_s, others_s=others_s, round_trip_s=round_trip_s)
    assert [said in each.message and "promotion" in each.message for each in found.listed()] == [True] * bool(said)


def test_warnings_are_limited_and_never_hide_an_error():
    found = Findings()
    for number in range(2 * SENTENCES_MAX):
        found.note("topic", f"warning {number}", topic=f"t{number}")
    found.note("topic", "exists", ErrorCode.TOPIC_ALREADY_EXISTS, topic="last")
    first, *others = found.listed()
    assert (first.message, len(others)) == ("topic 'last': exists", SENTENCES_MAX + 1)


@pytest.mark.parametrize(
    ("mirror", "partition", "said"),
    [
        ({}, {}, None),
        ({"state": MirrorState.PROMOTED, "misses_tombstones": True}, {"leader": -1}, None),
        ({"state": MirrorState.STOPPED, "reason": "it was truncated"}, {}, "stopped, because it was truncated"),
        ({"state": MirrorState.FORCING}, {}, "by force has begun"),
        ({"misses_tombstones": True}, {}, "delete.retention.ms"),
        ({}, {"leader": -1}, "without a leader here"),
        ({}, {"isr": (1,)}, "fewer in-sync replicas"),
    ],
)
def test_a_mirror_that_stands_in_the_way_of_a_promotion_is_named(mirror, partition, said):
    settings = LinkSettings(bootstrap_servers="k:1")
    link = Link(name="l", settings=settings, sealed_access=b"", security_protocol="PLAINTEXT", source_cluster_id="K")
    state = PartitionState(**{"index": 0, "replicas": (1, 2), "isr": (1, 2), "leader": 1, **partition})
    configs, mark = {"min.insync.replicas": "2"}, Mirror(link="l", **mirror)
    topic = Topic(name="t", topic_id=b"t" * 16, configs=configs, partitions=(state,), mirror=mark)
    brokers = {1: SimpleNamespace(active=True)}
    image = replace(Image.empty(), brokers=brokers, topics={topic.topic_id: topic}, links={"l": link})
    found = Findings()
    promotion.examine_link(
        found, SimpleNamespace(link=link, context=SimpleNamespace(store=SimpleNamespace(image=image)))
    )
    assert [said in each.message and "promotion" in each.message for each in found.listed()] == [True] * bool(said)
