"""Settings that change at run time: each has a row, is checked by its own parser, and overrides the file."""

from __future__ import annotations

import pytest

from raftkafka.settings.dynamic import CLUSTER_WIDE, DYNAMIC, LISTS, not_dynamic, overlaid, why_invalid
from raftkafka.settings.dynamic import why_not_together as conflict
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.values import Settings


def test_every_dynamic_key_is_one_that_the_node_acts_on():
    assert BY_NAME.keys() >= DYNAMIC
    of_live_settings = DYNAMIC - {"object.store.takeover"}  # `TakeoverOrders` reads that one from the image.
    assert {BY_NAME[name].section for name in of_live_settings} == {"log", "replica", "network", "groups.share"}
    assert DYNAMIC >= CLUSTER_WIDE | LISTS


def test_no_two_dynamic_keys_fill_one_field():
    fields = [(BY_NAME[name].section, BY_NAME[name].field) for name in DYNAMIC]
    assert len(set(fields)) == len(fields)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("log.retention.ms", "soon"),
        ("log.cleanup.policy", "shred"),
        ("max.connections", "-1"),
        ("max.connections.per.ip.overrides", "10.0.0.0/8:5"),
        ("errors.deadletterqueue.auto.create.topics.enable", "maybe"),
        ("message.max.bytes", "1" * 2_000),
        ("log.cleaner.dedupe.buffer.size", str(1 << 31)),
    ],
)
def test_bad_values_get_one_line_that_names_the_key(name, value):
    wrong = why_invalid(name, value)
    assert wrong is not None
    assert name in wrong
    assert "\n" not in wrong


def test_values_lie_over_those_of_the_file_and_what_is_not_known_is_left_out():
    settings = Settings()
    after = overlaid(settings, {"log.retention.ms": "5", "leader.replication.throttled.rate": "7", "port": "1"})
    assert (after.log.retention_ms, after.replica.leader_throttled_rate) == (5, 7)
    assert after.network == settings.network
    assert overlaid(settings, {"log.retention.ms": "soon"}) is settings


def test_keys_that_are_fixed_are_named():
    assert not_dynamic(["log.retention.ms"]) is None
    assert not_dynamic(["listeners", "log.retention.ms", "broker.id"]) == (
        "Cannot update these configs dynamically: broker.id, listeners"
    )


LIMITS = {
    "max.connections": "0",
    "max.connections.per.ip": "0",
    "max.connections.per.ip.overrides": ",".join([f"10.0.{at // 256}.{at % 256}:5" for at in range(500)]),
    "max.connection.creation.rate": "0",
    "errors.deadletterqueue.topic.name.prefix": "",
    "errors.deadletterqueue.auto.create.topics.enable": "true",
}


def test_connection_limits_and_dead_letter_settings_are_dynamic():
    assert not_dynamic(LIMITS) is None
    after = overlaid(Settings(), LIMITS)
    network, share = after.network, after.groups.share
    assert (network.connections_max, network.connections_per_ip_max, network.connection_creation_rate) == (0, 0, 0)
    assert len(network.connections_per_ip_overrides) == 500
    assert (share.dead_letter_prefix, share.creates_dead_letter_topics) == ("", True)


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("max.conections", "Unknown broker config name: max.conections; did you mean 'max.connections'?"),
        (
            "group.share.max.sise",
            "Unknown broker config name: group.share.max.sise; did you mean 'group.share.max.size'",
        ),
        ("listener.name.a.max.conections", "Unknown broker config name: listener.name.a.max.conections"),
        ("listener.name.a.ssl.keystor.type", "Unknown broker config name: listener.name.a.ssl.keystor.type"),
        pytest.param("x" * 100_000, "Unknown broker config name: xxx", id="long"),
        ("num.io.threads", "Apache Kafka's config num.io.threads has no effect here: one event loop"),
        ("listener.name.a.max.connections", "no effect here: max.connections applies to all listeners alike"),
        ("ssl.client.auth", "Cannot update these configs dynamically: broker.id, ssl.client.auth"),
    ],
)
def test_a_key_that_the_node_does_not_read_is_not_called_static(name, said):
    why = not_dynamic(["broker.id", name]) or ""
    assert said in why
    assert len(why) < 400


def test_a_least_lag_above_the_largest_is_no_pair():
    least, most = "log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"
    assert conflict({least: "5", most: "5"}) is None
    assert "larger" in (conflict({least: "6", most: "5"}) or "")
