"""Which user data of an assignment may be lost when a classic group becomes a consumer group."""

from __future__ import annotations

from raftkafka.model.consumer_protocol import is_sticky_hint

PARTITIONS, GENERATION = "00000001 0001 74 00000001 00000000", "00000007"


def test_only_the_partitions_and_the_generation_of_a_sticky_assignor_are_a_hint():
    rows = {
        GENERATION: True,
        PARTITIONS: True,
        PARTITIONS + GENERATION: True,
        PARTITIONS + "07": False,
        PARTITIONS + GENERATION + "07": False,
        "00000009" + GENERATION: False,
        "07": False,
    }
    for text, expected in rows.items():
        found = [is_sticky_hint(name, bytes.fromhex(text)) for name in ("sticky", "cooperative-sticky", "range")]
        assert found == [expected, expected, False], text
