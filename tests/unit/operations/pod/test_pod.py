"""The decisions of `rk pod` that depend on pods or an API that do not answer. tests/deployment/chart runs the rest."""

from __future__ import annotations

import json
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.cli.main import main
from raftkafka.client.types import OldReleaseError
from raftkafka.model.api.cluster import DescribeClusterResponse, DescribedBroker, DescribeQuorumResponse, QuorumReplica
from raftkafka.model.errors import ConfigurationError, RaftKafkaError
from raftkafka.operations.pod import first_voters as choosing
from raftkafka.operations.pod import kubernetes_api, leaving, peers, stateful_set, upgrading
from raftkafka.operations.pod.joining import credentials
from raftkafka.operations.pod.kubernetes_api import KubernetesError
from raftkafka.operations.pod.release import Release
from raftkafka.operations.pod.starting import rack_of


@pytest.fixture
def release(tmp_path):
    places = {"volume": str(tmp_path), "scratch": str(tmp_path)}
    (tmp_path / "release.json").write_text(
        json.dumps({"name": "k", "namespace": "n", "domain": "d", "voters": 3, **places})
    )
    (tmp_path / "size.json").write_text(json.dumps({"replicas": 5}))
    return Release.read(tmp_path)


class Peers:
    """Each round maps the pods that answer to the voters that they know."""

    def __init__(self, *rounds):
        self.rounds, self.reasons = list(rounds), {}

    async def ask(self, node_ids, request):
        return {
            node_id: DescribeQuorumResponse(
                voters=tuple(QuorumReplica(node_id=each, log_end_index=0, connected=True) for each in voters)
            )
            for node_id, voters in self.rounds.pop(0).items()
        }


EARLIER, INSTALLED = "2030-01-01T09:59:59Z", "2030-01-01T10:00:00Z"
LATE = [{}, {}, {0: [0]}]


@pytest.mark.parametrize(
    ("node_id", "generation", "claimed", "rounds", "voters"),
    [
        pytest.param(0, 1, INSTALLED, [{}], [0, 1, 2], id="pod 0 of a new release"),
        pytest.param(1, 1, INSTALLED, [{}], [0, 1, 2], id="a new release without pod 0"),
        pytest.param(1, 2, INSTALLED, [{0: [0]}], [0], id="one grows to three"),
        pytest.param(2, 2, INSTALLED, LATE, [0], id="one grows to three while pod 0 is down"),
        pytest.param(2, 1, EARLIER, LATE, [0], id="three are installed on the volume of one"),
        pytest.param(2, 1, None, LATE, [0], id="the Kubernetes API does not answer"),
        pytest.param(0, 2, INSTALLED, [{1: [0]}], [0, 1, 2], id="an emptied pod 0 does not go on alone"),
        pytest.param(4, 2, INSTALLED, [{}], [0, 1, 2], id="an observer cannot form a cluster"),
    ],
)
async def test_the_voters_of_an_empty_volume(release, monkeypatch, node_id, generation, claimed, rounds, voters):
    def read_object(path, _):
        if claimed is None:
            raise KubernetesError(path, "timed out")
        return {"metadata": {"generation": generation, "creationTimestamp": claimed if "claims" in path else INSTALLED}}

    monkeypatch.setattr(choosing, "read_object", read_object)
    monkeypatch.setattr(choosing, "FIRST_POD_WAIT_S", -1)
    monkeypatch.setattr(choosing, "_RETRY_S", 0)
    assert await choosing.first_voters(release, node_id, Peers(*rounds), {}) == voters


def test_a_pod_never_runs_without_the_rack_that_was_asked_for(release, monkeypatch):
    release, environment = replace(release, rack_label="zone"), {"NODE_NAME": "m"}
    assert rack_of(release, {"POD_RACK": "a"}) == "a"
    with pytest.raises(ConfigurationError, match=r"racks\.readNodes"):
        rack_of(release, environment)
    monkeypatch.setattr(kubernetes_api, "read_object", lambda *_: {"metadata": {"labels": {"region": "r"}}})
    with pytest.raises(ConfigurationError, match="node m has no label zone"):
        rack_of(release, environment)
    monkeypatch.setattr(kubernetes_api, "read_object", lambda *_: {"metadata": {"labels": {"zone": "b"}}})
    assert rack_of(release, environment) == "b"
    monkeypatch.undo()
    assert rack_of(release, environment) == "b"


@pytest.mark.parametrize(
    ("found", "shrunk"),
    [
        ({"metadata": {}, "spec": {"replicas": 4}}, []),
        ({"metadata": {}, "spec": {"replicas": 3}}, [3]),
        ({"metadata": {}, "spec": {"replicas": 0}}, []),
        ({"metadata": {"deletionTimestamp": "now"}, "spec": {"replicas": 3}}, []),
        (KubernetesError("path", "Forbidden", 403), []),
    ],
)
def test_a_pod_leaves_only_after_a_scale_down(release, monkeypatch, found, shrunk):
    def read_object(path, _):
        if isinstance(found, Exception):
            raise found
        if "/pods/" in path:
            raise KubernetesError(path, "Not Found", 404)
        return {
            "metadata": {**found["metadata"], "generation": 1},
            "spec": {**found["spec"], "updateStrategy": {"type": "RollingUpdate"}},
            "status": {"replicas": 4},
        }

    calls = []
    monkeypatch.setattr(stateful_set, "read_object", read_object)
    monkeypatch.setattr(leaving, "shrink_to", lambda _, replicas, rk, asking: calls.append(replicas) or 0)
    assert leaving.prepare_stop(release, {"POD_NAME": "k-3", "KUBERNETES_SERVICE_HOST": "api"}, main) == 0
    assert calls == shrunk
    assert release.leaving_mark.exists() == bool(shrunk)


def test_an_unreachable_cluster_blocks_a_shrink_but_no_other_upgrade(release, monkeypatch):
    monkeypatch.setattr(leaving, "_has_address", lambda host: host in {"k-3.d", "k-4.d"})
    assert leaving.shrink_to(release, 5, main) == 0
    with pytest.raises(RaftKafkaError, match="cannot shrink to 3"):
        leaving.shrink_to(release, 3, main)
    # A pod that waits for a machine has no address.
    with pytest.raises(RaftKafkaError, match="cannot shrink to 5"):
        leaving.shrink_to(release, 5, main, installed=6)


def test_every_pod_stores_the_same_credential():
    first, again, other = (credentials("alice", "password", key) for key in (b"secret", b"secret", b"other"))
    assert first == again
    assert len({each.salt for each in first + other}) == 4


def test_the_hook_passes_before_the_first_installation(tmp_path):
    assert main(["pod", "shrink", str(tmp_path), "--replicas", "3"]) == 0


def test_the_hook_removes_the_surplus_nodes_with_rk(release, monkeypatch):
    removed = []
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    monkeypatch.setattr("raftkafka.operations.pod.peers.login_file", lambda *_: "login.properties")
    monkeypatch.setattr(leaving, "members", lambda *_: (0, {0, 1, 2, 3, 4}))
    monkeypatch.setattr(
        "raftkafka.cli.commands.cluster.upkeep.command._run", lambda goal, **_: removed.extend(goal.node_ids) or 7
    )
    assert main(["pod", "shrink", str(release.directory), "--replicas", "3"]) == 7
    assert removed == [3, 4]


def test_a_wrong_pod_name_is_one_line(release, monkeypatch, capsys):
    monkeypatch.setenv("POD_NAME", "other-1")
    assert main(["pod", "leave", str(release.directory)]) == 1
    assert capsys.readouterr().err == "rk: POD_NAME must be k-ORDINAL, the name of a pod of the StatefulSet\n"


@pytest.mark.parametrize(
    ("level", "fenced", "is_refused"),
    [(16, False, True), (None, False, True), (16, True, False), (17, False, False)],
    ids=["held", "before 0.6.0", "migrating", "current"],
)
def test_the_hook_does_not_roll_a_cluster_that_serves_below_level_17(release, monkeypatch, level, fenced, is_refused):
    async def connect(host, port):
        if level is None:
            raise OldReleaseError(host)
        broker = DescribedBroker(node_id=0, host=host, port=port, fenced=fenced)
        answer = DescribeClusterResponse(cluster_id="c", controller_id=0, brokers=(broker,), feature_level=level)
        return Mock(request=AsyncMock(return_value=answer))

    changes = Mock(return_value={"spec": {"replicas": 5}})
    (release.directory / "server.properties").touch()
    monkeypatch.setattr(peers, "as_node", lambda _: ("", connect))
    monkeypatch.setattr(upgrading, "_free_replicas", changes)
    monkeypatch.setattr(upgrading, "shrink_to", lambda *_, **__: 0)
    if is_refused:
        with pytest.raises(RaftKafkaError, match=r"nothing was changed.*0\.6\.0.*copy their disks.*scale"):
            upgrading.prepare_upgrade(release, 5, {}, main)
    else:
        assert upgrading.prepare_upgrade(release, 5, {}, main) == 0
    assert changes.called is not is_refused
