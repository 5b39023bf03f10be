from __future__ import annotations

import pytest

from raftkafka.console.api.partition_map import BrokerShare, MapQuery, beyond_even, rows_of, shares
from raftkafka.console.api.partitions import Named
from raftkafka.metadata.image import PartitionState
from raftkafka.model.ids import NO_NODE


def partition(index: int, leader: int, *replicas: int, **more) -> PartitionState:
    return PartitionState(**{"index": index, "leader": leader, "replicas": replicas, "isr": replicas, **more})


@pytest.mark.parametrize(
    ("counts", "skew"),
    [([], 0.0), ([0, 0], 0.0), ([5, 5, 5], 0.0), ([6, 3, 0], 1.0), ([4, 1, 1], 1.0), ([3, 2, 1], 0.5)],
)
def test_skew_is_what_the_fullest_has_beyond_the_even_share(counts: list[int], skew: float) -> None:
    assert beyond_even(counts) == pytest.approx(skew)


def test_shares_count_leaders_preferred_leaders_and_replicas() -> None:
    found = shares([1, 2, 3], [partition(0, 1, 1, 2), partition(1, 1, 2, 1), partition(2, NO_NODE, 1, 2)])
    assert found == (
        BrokerShare(id=1, leaders=2, preferred_leaders=2, replicas=3),
        BrokerShare(id=2, leaders=0, preferred_leaders=1, replicas=3),
        BrokerShare(id=3, leaders=0, preferred_leaders=0, replicas=0),
    )


@pytest.mark.parametrize(
    ("query", "numbers"),
    [
        ({"descending": True}, [3, 2, 1, 0]),
        ({"only": "under"}, [2]),
        ({"only": "offline"}, [2]),
        ({"only": "strange"}, [1]),
        ({"sort": "replicas", "descending": True}, [2, 0, 1, 3]),
    ],
)
def test_the_node_filters_and_sorts(query, numbers) -> None:
    moving = partition(3, 1, 1, 2, isr=(1,), adding=(2,))
    partitions = [partition(0, 1, 1, 2), partition(1, 1, 2, 1), partition(2, NO_NODE, 1, 2, isr=()), moving]
    rows = rows_of([Named("t", each) for each in partitions], MapQuery(**query))
    assert [each.partition.index for each in rows] == numbers
