"""A shard lasts exactly as long as no other broker can have written to its partition."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from raftkafka.coordinators.common.shards import Shards
from raftkafka.model.errors import ApiError, ErrorCode


class Shard:
    def __init__(self, partition):
        self.log = SimpleNamespace(partition=partition, epoch=partition.leader_epoch, is_led=True)
        self.is_loaded, self.is_running = True, False

    def start(self):
        self.is_running = True

    def close(self):
        self.is_running = False


class Coordinator(Shards):
    """The name "a" belongs to partition 0, and "b" to partition 1."""

    def __init__(self, *, spans_epochs=True):
        super().__init__(SimpleNamespace(name="state", partition_of={"a": 0, "b": 1}.get), spans_epochs=spans_epochs)

    def _new_shard(self, partition):
        return Shard(partition)

    def lead(self, **fields):
        usual = {"topic": "state", "topic_partition": 0, "leader": True, "offline": None, "leader_epoch": 3}
        self.role_changed(partition := SimpleNamespace(**usual | fields))
        return partition

    def refusal(self, name):
        with pytest.raises(ApiError) as refusal:
            self.shard_of(name)
        return refusal.value.code


def test_a_shard_is_kept_replaced_or_dropped_when_the_role_changes():
    for spans_epochs, change, fate in [
        (True, {}, "kept"),
        (True, {"leader_epoch": 4}, "kept"),
        (True, {"leader_epoch": 5}, "replaced"),
        (True, {"leader_epoch": 2}, "replaced"),
        (False, {}, "kept"),
        (False, {"leader_epoch": 4}, "replaced"),
        (True, {"leader": None}, "dropped"),
        (True, {"offline": OSError()}, "dropped"),
    ]:
        coordinator = Coordinator(spans_epochs=spans_epochs)
        partition = coordinator.lead()
        (first,) = coordinator
        vars(partition).update(change)
        coordinator.role_changed(partition)
        shards = [(each is first, each.is_running, each.log.epoch) for each in coordinator]
        assert shards == ([] if fate == "dropped" else [(fate == "kept", True, partition.leader_epoch)]), change
        assert first.is_running == (fate == "kept"), change


def test_another_replica_of_the_same_partition_is_loaded_again():
    coordinator = Coordinator()
    coordinator.lead()
    (first,) = coordinator
    moved = coordinator.lead()
    assert coordinator.shard_of("a").log.partition is moved
    assert not first.is_running


def test_other_topics_get_no_shard():
    coordinator = Coordinator()
    coordinator.lead(topic="orders")
    assert not list(coordinator)


def test_only_a_loaded_shard_that_still_leads_serves_its_names():
    coordinator = Coordinator()
    coordinator.lead()
    shard = coordinator.shard_of("a")
    assert coordinator.refusal("b") is coordinator.refusal("without a topic") is ErrorCode.NOT_COORDINATOR
    shard.is_loaded = False
    assert coordinator.refusal("a") is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    shard.log.is_led = False
    assert coordinator.refusal("a") is ErrorCode.NOT_COORDINATOR


def test_a_stop_closes_all_shards():
    coordinator = Coordinator()
    coordinator.lead()
    coordinator.lead(topic_partition=1)
    shards = list(coordinator)
    coordinator.stop()
    assert ([each.is_running for each in shards], list(coordinator)) == ([False, False], [])
