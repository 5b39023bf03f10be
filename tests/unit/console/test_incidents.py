"""Events with one cause across many partitions are reported as one incident."""

from __future__ import annotations

from raftkafka.console.api.incidents import GAP_MS, Incident, Past, grouped, incident_of
from raftkafka.metadata.image import PartitionState
from raftkafka.model.api.history import PartitionCause, PartitionEvent
from raftkafka.model.ids import NO_NODE, LeaderEpoch, NodeId

CREATED, FENCED, BACK = PartitionCause.CREATED, PartitionCause.BROKER_SILENT, PartitionCause.BROKER_BACK


def told(*events: tuple[str, int, int, PartitionCause, int, int]) -> list[Incident]:
    """Each event is (topic, partition, time, cause, affected broker, new leader)."""
    histories: dict[tuple[str, int], list[PartitionEvent]] = {}
    for topic, index, time_ms, cause, node_id, leader in sorted(events, key=lambda each: each[2]):
        event = PartitionEvent(
            time_ms=time_ms,
            cause=cause,
            node_id=NodeId(node_id),
            leader=NodeId(leader),
            leader_epoch=LeaderEpoch(1),
            isr=(NodeId(1),),
        )
        histories.setdefault((topic, index), []).append(event)
    past = [
        Past(topic, PartitionState(index=index, replicas=(), isr=(), history=tuple(history)), number, event)
        for (topic, index), history in histories.items()
        for number, event in enumerate(history)
    ]
    return [incident_of(each) for each in grouped(sorted(past, key=lambda each: each.event.time_ms))]


def test_a_broker_that_fails_is_one_incident() -> None:
    partitions = [("orders", 0), ("orders", 1), ("clicks", 0), ("clicks", 1)]
    created = [(*each, 10, CREATED, NO_NODE, 3) for each in partitions]
    fenced = [
        (*each, 90_000 + at, FENCED, 3, leader)
        for at, (each, leader) in enumerate(zip(partitions, [1, 2, 3, NO_NODE], strict=True))
    ]
    orders, clicks, failure = sorted(
        told(*created, *fenced), key=lambda each: (each.time_ms, -each.partitions, each.topics != ("orders",))
    )
    assert (orders.topics, orders.partitions, clicks.topics) == (("orders",), 2, ("clicks",))
    assert (failure.cause, failure.node_id, failure.topics) == ("broker_silent", 3, ("clicks", "orders"))
    assert (failure.partitions, failure.new_leaders, failure.without_leader) == (4, 2, 1)
    assert (failure.time_ms, failure.until_ms, failure.event) == (90_000, 90_003, None)


def test_what_happens_again_or_later_or_to_another_broker_is_another_incident() -> None:
    found = told(
        ("a", 0, 0, FENCED, 3, 1),
        ("b", 0, GAP_MS, FENCED, 3, 1),
        ("c", 0, GAP_MS, FENCED, 2, 1),
        ("a", 0, GAP_MS + 1, FENCED, 3, 1),
        ("b", 0, 2 * GAP_MS + 2, FENCED, 3, 1),
        ("b", 0, 2 * GAP_MS + 3, BACK, 3, 1),
    )
    assert [(each.node_id, each.partitions) for each in found] == [(3, 2), (2, 1), (3, 1), (3, 1), (3, 1)]
    assert found[-1].event is not None
    assert found[-1].event.text.startswith("broker 3 came back")
