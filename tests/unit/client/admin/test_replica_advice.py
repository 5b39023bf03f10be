"""What `rk why partition` advises for an offline replica, and when another replica provably has all its records."""

from __future__ import annotations

import shlex
from pathlib import PurePosixPath

import pytest

from raftkafka.client.admin.partition_history import sentences
from raftkafka.client.admin.replica_advice import Situation
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.api.replicas import FOLDER_SEPARATOR, ReplicaFault, ReplicaState


def replica(node_id, **fields):
    usual = {"start_offset": 2, "end_offset": 9, "last_epoch": 3, "path": "/my logs/t-0", "cause": "bad bytes"}
    return ReplicaState(node_id=node_id, topic_id=bytes(16), partition=0, **usual | fields)


KEPT = "/logs/t-0.0-stray"
BOTH = f"/logs/t-0{FOLDER_SEPARATOR}{KEPT}"
COPY = "'/my logs-copies/1/t-0'"


def report(fault=ReplicaFault.DAMAGED, *, others=(), has_backup=False, **state):
    rows = [replica(1, fault=fault), *others]
    usual = {"leader": 1, "isr": (1,), "replicas": tuple(each.node_id for each in rows)}
    told = DescribePartitionHistoryResponse(**usual | state)
    found = Situation(place=TopicPartition("t", 0), told=told, replicas=rows, has_backup=has_backup)
    return "\n".join(sentences("t-0", told, [*found.advice()]))


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({}, "In sync: none.\nThe replica on broker 1 is damaged: bad bytes"),
        ({}, "rk log repair '/my logs/t-0'"),
        ({"has_backup": True}, "rk backup restore --topic t --as t-restored"),
        ({"fault": ReplicaFault.FILE}, "Correct the owner"),
        ({"fault": ReplicaFault.DISK}, "Repair or mount the disk"),
        ({"fault": ReplicaFault.MISSING, "leader": -1, "isr": ()}, "All records of the partition are lost"),
        ({"others": [replica(2)], "leader": 2, "isr": (2,)}, "Nothing to do: it is copied again from broker 2"),
        ({"replicas": (1, 2), "leader": -1, "isr": (), "elr": (2,)}, "once the replica on broker 2 works"),
        ({"replicas": (1, 2)}, "Start broker 2"),
        ({"others": [replica(2)]}, "Nothing to do: broker 2 has all"),
        ({"others": [replica(2, end_offset=4), replica(3, end_offset=6)]}, "3, which has the most. Offsets 6 to 8"),
        ({"others": [replica(2, end_offset=4)]}, "look at a repair first"),
        ({"others": [replica(2, end_offset=2)]}, "rk log repair"),
        ({"others": [replica(2, fault=ReplicaFault.FILE)]}, "Bring the replica on broker 2 online"),
        ({"others": [replica(2, end_offset=4, path="/logs/t-0")]}, f"repair '/my logs/t-0' --from {COPY}"),
        ({"others": [replica(2, end_offset=2, path=BOTH)], "has_backup": True}, "-copies/1/t-0.0-stray'"),
        ({"others": [replica(2, end_offset=2, path=BOTH)]}, f"may be intact in {KEPT} on broker 2"),
        ({"others": [replica(2, fault=ReplicaFault.DAMAGED, path="/logs/t-0")]}, f"t-0' --from {COPY}"),
        (
            {"others": [replica(2, end_offset=4, path=BOTH)], "fault": ReplicaFault.MISSING, "leader": -1, "isr": ()},
            f"Save the damaged log that broker 2 keeps in {KEPT}",
        ),
    ],
)
def test_advice(given, words):
    assert words in report(**given)


def sources(text):
    """The folders that the advised command names with --from."""
    words = shlex.split(next(line for line in text.splitlines() if line.startswith("  rk ")))
    assert words[:4] == ["rk", "log", "repair", "/my logs/t-0"]
    return words[5::2]


@pytest.mark.parametrize("other", [{"end_offset": 4}, {"fault": ReplicaFault.DAMAGED}])
def test_with_the_same_log_dirs_each_copy_goes_to_its_own_place_outside_the_log_directory(other):
    text = report(others=[replica(2, **other), replica(3, end_offset=3)])
    targets = sources(text)
    assert len(set(targets)) == 2
    for node, target in zip((2, 3), targets, strict=True):
        assert not PurePosixPath(target).is_relative_to("/my logs")
        assert PurePosixPath(target).name == "t-0"  # the repair reads the partition from the name
        assert f"/my logs/t-0 on broker {node} to {target}" in text
    assert "outside the log directory" in text


@pytest.mark.parametrize(
    ("other", "election"),
    [
        ({"end_offset": 4}, "would elect broker 2, which has the most. Offsets 4 to 8 are lost"),
        ({"last_epoch": 2}, "would elect broker 2, which has the most. Its log ends before offset 9"),
    ],
)
def test_a_stray_folder_hides_neither_the_working_log_nor_the_election(other, election):
    text = report(others=[replica(2, path=BOTH, **other)])
    assert f"intact in /logs/t-0 on broker 2 and {KEPT} on broker 2." in text
    assert [PurePosixPath(each).name for each in sources(text)] == ["t-0", "t-0.0-stray"]
    assert election in text


def test_an_empty_working_log_is_neither_copied_nor_elected():
    text = report(others=[replica(2, path=BOTH, end_offset=2)])
    assert sources(text) == ["/my logs-copies/1/t-0.0-stray"]
    assert "elect" not in text


def test_a_replica_that_names_no_folder_is_no_source():
    text = report(others=[replica(2, path="", end_offset=4)])
    assert sources(text) == []
    assert "Offsets 4 to 8 are lost" in text


@pytest.mark.parametrize(
    ("own", "lost", "holds_all"),
    [
        ({}, {}, True),
        ({"end_offset": 10}, {}, True),
        ({"end_offset": 8}, {}, False),
        ({"last_epoch": 2}, {}, False),
        ({"last_epoch": 4}, {}, False),
        ({"last_epoch": -1}, {"last_epoch": -1}, False),
        ({"start_offset": 1}, {}, False),
        ({}, {"end_offset": -1}, False),
        ({"start_offset": 9}, {"start_offset": 9, "last_epoch": -1}, True),
        ({"start_offset": 9, "end_offset": 10}, {"start_offset": 9}, False),
    ],
)
def test_the_proof_that_a_replica_has_all_records(own, lost, holds_all):
    assert replica(2, **own).holds_all_of(replica(1, **lost)) is holds_all
