"""The heartbeat interval follows the client library and the number of members on the node."""

import pytest

from raftkafka.coordinators.groups.pace import HeartbeatPace
from raftkafka.settings.values import ConsumerGroupSettings, ShareGroupSettings


@pytest.mark.parametrize(
    ("members", "settings", "busy_ms", "idle_ms"),
    [
        (500, {}, 500, 500),
        (5_000, {}, 5_000, 5_000),
        (7_500, {}, 5_000, 10_000),
        (50_000, {}, 5_000, 15_000),
        (50_000, {"session_timeout_ms": 18_000}, 5_000, 6_000),
        (50_000, {"heartbeat_interval_ms": 3_000}, 3_000, 3_000),
    ],
)
def test_only_idle_members_of_a_crowded_node_wait_longer_than_in_kafka(members, settings, busy_ms, idle_ms):
    pace, chosen = HeartbeatPace(), ConsumerGroupSettings(**settings)
    pace.members = members
    assert (pace.interval_ms(chosen, "kgo"), pace.interval_ms(chosen, "kgo", is_idle=True)) == (busy_ms, idle_ms)


@pytest.mark.parametrize("settings", [ConsumerGroupSettings, ShareGroupSettings])
@pytest.mark.parametrize("software", ["librdkafka", "confluent-kafka-python", "renamed-by-a-wrapper", ""])
def test_a_client_that_may_use_the_interval_as_a_timeout_gets_kafkas(settings, software):
    pace = HeartbeatPace()
    assert {pace.interval_ms(settings(), software, is_idle=each) for each in (False, True)} == {5_000}
    assert pace.interval_ms(settings(heartbeat_interval_ms=100), software) == 100
