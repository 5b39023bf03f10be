"""Which topics a promotion by force opens, and whether it waits for the others."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.metadata.links import Mirror
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.mirrors import FinalState, LedMirror
from raftkafka.services.links.controller.promotion.obstacles import NAMED_MAX, Obstacle, explained, obstacles_of
from raftkafka.settings.values import LogSettings

ID = b"t" * 16
HEALTHY = PartitionState(index=0, replicas=(1, 2), isr=(1, 2), leader=1)
SETTLED = FinalState(
    is_settled=True, last_batch=b"", open_transactions=0, aborted_transactions=0, highest_producer_id=-1
)
ROW = LedMirror(
    topic_id=ID, partition=0, leader_epoch=0, mirror_epoch=4, log_start_offset=0, high_watermark=9, final=SETTLED
)
UNSETTLED = replace(ROW, final=replace(SETTLED, is_settled=False))
OPEN = replace(ROW, final=replace(SETTLED, open_transactions=1))


def obstacle(states, row, least=1):
    mirror = Mirror(link="l", state=MirrorState.FORCING, epoch=4)
    topic = Topic(name="t", topic_id=ID, configs={}, partitions=states, mirror=mirror)
    return obstacles_of([topic], {(ID, 0): row} if row else {}, LogSettings(min_insync_replicas=least)).get(ID)


def test_a_settled_topic_opens_although_a_replica_is_away():
    assert obstacle((replace(HEALTHY, isr=(1,)),), ROW) is None


@pytest.mark.parametrize(
    ("changes", "row", "least", "words", "lasts"),
    [
        ({"leader": -1, "isr": (), "elr": (2,)}, None, 1, "no leader, and needs node 2", True),
        ({"isr": (1,)}, UNSETTLED, 3, "1 of 2 in-sync replicas (min.insync.replicas), and needs node 2", True),
        ({"isr": (1,)}, OPEN, 1, "disk space on node 1", True),
        ({}, OPEN, 1, "disk space on node 1", False),
        ({}, UNSETTLED, 2, "lacks its last records", False),
        ({}, replace(ROW, mirror_epoch=3), 1, "has not reported its final end", False),
        ({}, None, 1, "node 1, which does not answer", False),
    ],
)
def test_an_obstacle_lasts_unless_the_cluster_removes_it(changes, row, least, words, lasts):
    found = obstacle((replace(HEALTHY, **changes),), row, least)
    assert (words in found.reason, found.lasts) == (True, lasts)


def test_a_topic_that_cannot_open_is_not_waited_for():
    assert obstacle((HEALTHY, replace(HEALTHY, index=1, leader=-1)), None).lasts


def test_the_explanation_has_a_limit():
    text = explained([Obstacle(f"t{number}", "why") for number in range(NAMED_MAX + 2)])
    assert (text.count("is not open"), text.endswith("; 2 more topics are not open")) == (NAMED_MAX, True)
