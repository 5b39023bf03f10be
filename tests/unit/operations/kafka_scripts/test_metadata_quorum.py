"""`kafka-metadata-quorum.sh`: summary and table of a cluster with followers and an observer."""

from __future__ import annotations

from pathlib import Path

import pytest

from raftkafka.model.api.cluster import DescribeQuorumResponse, QuorumReplica
from raftkafka.model.ids import NodeId, RaftIndex, Term
from raftkafka.operations.kafka_scripts.arguments import run_parsed
from raftkafka.operations.kafka_scripts.metadata_quorum import main, parser, replication, status

QUORUM = DescribeQuorumResponse(
    leader_id=NodeId(2),
    term=Term(5),
    commit_index=RaftIndex(100),
    voters=tuple(
        QuorumReplica(node_id=NodeId(node), log_end_index=RaftIndex(end), connected=True)
        for node, end in ((1, 100), (2, 101), (3, 90))
    ),
    observers=(QuorumReplica(node_id=NodeId(14), log_end_index=RaftIndex(99), connected=True),),
)


def test_status() -> None:
    assert status(QUORUM, "abc") == (
        "ClusterId:              abc\n"
        "LeaderId:               2\n"
        "LeaderEpoch:            5\n"
        "HighWatermark:          100\n"
        "MaxFollowerLag:         11\n"
        "MaxFollowerLagTimeMs:   -1\n"
        'CurrentVoters:          [{"id": 1}, {"id": 2}, {"id": 3}]\n'
        'CurrentObservers:       [{"id": 14}]\n'
    )


def test_replication() -> None:
    lines = [[cell.strip() for cell in line.split("\t")] for line in replication(QUORUM).splitlines()]
    directory = "A" * 22
    assert lines == [
        [
            *("NodeId", "DirectoryId", "LogEndOffset", "Lag"),
            *("LastFetchTimestamp", "LastCaughtUpTimestamp", "Status", ""),
        ],
        ["2", directory, "101", "0", "-1", "-1", "Leader", ""],
        ["1", directory, "100", "1", "-1", "-1", "Follower", ""],
        ["3", directory, "90", "11", "-1", "-1", "Follower", ""],
        ["14", directory, "99", "2", "-1", "-1", "Observer", ""],
    ]


def test_dry_runs_ask_no_broker(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    properties = tmp_path / "server.properties"
    properties.write_text("node.id=4\ncontroller.listener=CONTROLLER://127.0.0.1:9193\n")
    add = ["--command-config", str(properties), "add-controller", "--dry-run"]
    assert run_parsed(parser(), main, add) == 0
    directory = "A" * 22
    assert capsys.readouterr().out == (
        f"DRY RUN of adding controller 4 with directory id {directory} and endpoints: CONTROLLER://127.0.0.1:9193\n"
    )
    assert run_parsed(parser(), main, ["remove-controller", "-i", "4", "-d", directory, "--dry-run"]) == 0
    assert capsys.readouterr().out == f"DRY RUN of removing KRaft controller 4 with directory id {directory}\n"
