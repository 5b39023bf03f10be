"""When a pod of the chart stops in a rollout, and which pods go first. tests/deployment/chart runs this against Kubernetes."""

from __future__ import annotations

import socket
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.metadata.risks import ClusterFacts, PartitionFacts, TopicFacts, assess
from raftkafka.model.api.cluster import DescribeQuorumResponse, QuorumReplica
from raftkafka.operations.pod import leaving, own_name, stateful_set
from raftkafka.operations.pod.kubernetes_api import KubernetesError, has_expired
from raftkafka.operations.pod.release import Release
from raftkafka.operations.pod.replacing import stuck_pods
from raftkafka.operations.pod.restarting import Unanswered, hold, is_rolled
from raftkafka.operations.pod.stateful_set import PodState, Rollout

OLD = PodState(uid="old", is_ready=True, is_outdated=True)
NEW = PodState(uid="new", is_ready=True, is_outdated=False)
OLD_UNREADY, NEW_UNREADY = replace(OLD, is_ready=False), replace(NEW, is_ready=False)
OLD_DELETED, NEW_DELETED = replace(OLD_UNREADY, deleted_at=100), replace(NEW_UNREADY, deleted_at=100)


def pods(*states, **fields):
    return Rollout(**{"replicas": len(states), "pods": dict(enumerate(states)), **fields})


def cluster(*, down=(), behind=(), replicas=(0, 1, 2), nodes=3, voters=3):
    up = [each for each in range(nodes) if each not in down]
    votes = tuple(QuorumReplica(node_id=each, log_end_index=0, connected=each in up) for each in range(voters))
    isr = tuple(each for each in replicas if each in up and each not in behind)
    return assess(
        ClusterFacts(
            brokers=set(range(nodes)),
            fenced=set(down),
            quorum=DescribeQuorumResponse(leader_id=up[0], voters=votes),
            disks=dict.fromkeys(up, ()),
            topics=[TopicFacts("orders", 2, [PartitionFacts(replicas, isr)])],
        )
    )


@pytest.fixture
def release(tmp_path):
    place = str(tmp_path)
    return Release(
        directory=tmp_path, name="k", namespace="n", domain="d", voters=3, replicas=3, volume=place, scratch=place
    )


@pytest.mark.parametrize(
    ("rollout", "asks"),
    [
        pytest.param(pods(OLD, OLD_DELETED, NEW), True, id="its turn"),
        pytest.param(pods(NEW, NEW_DELETED, NEW, is_observed=False), True, id="the status lags"),
        pytest.param(pods(NEW, NEW_DELETED, NEW, changed_at=100), True, id="undone at once"),
        pytest.param(pods(replicas=3), True, id="pods cannot be read"),
        pytest.param(pods(replace(OLD_DELETED, deleted_at=1), OLD_DELETED), True, id="a lost machine"),
        pytest.param(pods(NEW, NEW_DELETED, NEW), False, id="deleted by hand"),
        pytest.param(pods(OLD, OLD_DELETED, OLD_DELETED), False, id="replaced ahead of its turn"),
        pytest.param(pods(OLD_DELETED, OLD_DELETED, NEW_DELETED), False, id="all at once"),
        pytest.param(pods(OLD, OLD, NEW), False, id="a failed probe"),
    ],
)
def test_only_a_rollout_makes_a_pod_ask(rollout, asks):
    assert is_rolled(1, rollout) == asks


@pytest.mark.parametrize(
    ("first", "last", "answer", "outcome"),
    [
        pytest.param(OLD, NEW, cluster(), "stops", id="healthy"),
        pytest.param(OLD, NEW, cluster(replicas=(1,)), "stops", id="a single replica"),
        pytest.param(OLD, NEW, cluster(replicas=(0, 1)), "stops", id="every replica is required"),
        pytest.param(OLD, OLD_DELETED, cluster(), "stops", id="the lower of two goes first"),
        pytest.param(OLD_DELETED, NEW, cluster(), "waits", id="the higher of two"),
        pytest.param(NEW_UNREADY, NEW, cluster(), "waits", id="a name may be cached"),
        pytest.param(OLD, NEW, cluster(behind=[0]), "waits", id="ready but behind"),
        pytest.param(NEW_UNREADY, NEW, cluster(down=[0]), "waits", id="down"),
        pytest.param(NEW_UNREADY, NEW, cluster(down=[0], replicas=(1,)), "waits", id="only a vote is missing"),
        pytest.param(OLD_UNREADY, NEW, Unanswered("slow", has_controller=True), "waits", id="unknown"),
        pytest.param(OLD, NEW, Unanswered("refused"), "waits briefly", id="its own node is broken"),
        pytest.param(OLD, NEW, cluster(voters=2), "waits briefly", id="a vote is being returned"),
        pytest.param(NEW_UNREADY, NEW_UNREADY, cluster(down=[0, 2]), "waits briefly", id="no controller"),
    ],
)
def test_the_turn_of_pod_1(first, last, answer, outcome):
    held = hold(1, pods(first, OLD_DELETED, last), answer, voters=3)
    assert outcome == ("stops" if held is None else "waits briefly" if held.is_brief else "waits")
    assert held is None or held.replace_first is None


def test_running_pods_that_are_not_ready_go_first_one_at_a_time():
    answer = cluster(nodes=4, behind=[0], replicas=(0, 2, 3), voters=4)
    assert hold(3, pods(OLD_UNREADY, OLD, OLD, OLD_DELETED), answer, voters=5).replace_first == 0
    assert hold(3, pods(OLD_UNREADY, OLD_DELETED, OLD, OLD_DELETED), answer, voters=5).replace_first is None


def test_a_missing_node_that_is_not_needed_holds_nothing():
    answer = cluster(nodes=4, down=[0], replicas=(1, 2, 3))
    assert hold(3, pods(OLD_DELETED, OLD, OLD, OLD_DELETED), answer, voters=3) is None


@pytest.mark.parametrize("end", ["the node returns", "no controller", "uninstalled", "the operator insists"])
def test_the_hook_replaces_a_broken_pod_and_outlasts_the_api(release, monkeypatch, end):
    last = pods() if end == "uninstalled" else pods(NEW, OLD, OLD_DELETED)
    looks = [pods(OLD_UNREADY, OLD, OLD_DELETED), pods(NEW_UNREADY, OLD, OLD_DELETED), *[None] * 7, last]
    last_answers, replaced = {"the node returns": cluster(), "no controller": cluster(down=[0, 1])}, []

    def rollout():
        if (found := looks.pop(0)) is None:
            raise KubernetesError("path", "timed out")
        if not looks and end == "the operator insists":
            release.stop_mark.touch()
        return found

    api = SimpleNamespace(rollout=rollout, replace=lambda ordinal, _: replaced.append(ordinal))
    monkeypatch.setattr(leaving, "StatefulSet", lambda *_: api)
    monkeypatch.setattr(leaving, "ask_for_risks", lambda _: cluster(down=[0]) if looks else last_answers[end])
    monkeypatch.setattr(leaving, "POLL_S", 0)
    monkeypatch.setattr(leaving, "BRIEF_HOLD_S", 0)
    release.settings_file.touch()
    release.log_link.touch()
    assert leaving.prepare_stop(release, {"POD_NAME": "k-2", "KUBERNETES_SERVICE_HOST": "api"}, pytest.fail) == 0
    assert (looks, replaced) == ([], [0])
    assert release.log_link.read_text().count("the rollout waits") == 1


def test_an_expired_token_is_told_from_a_deleted_account():
    token = "header.eyJleHAiOjEwMH0.signature"  # expires at 100
    assert [has_expired(token, 99), has_expired(token, 160), has_expired("opaque", 160)] == [False, True, False]


def test_dead_pods_get_the_new_template_unless_that_fails_too():
    rollout = pods(OLD_UNREADY, OLD_UNREADY, NEW_UNREADY)
    assert stuck_pods(2, rollout, lambda _: False).keys() == {0, 1}
    assert stuck_pods(2, rollout, lambda ordinal: ordinal == 1).keys() == {0}
    assert stuck_pods(2, pods(OLD_UNREADY, NEW_UNREADY, NEW_UNREADY), lambda _: False).keys() == {0}
    assert not stuck_pods(1, rollout, lambda _: False)


@pytest.mark.parametrize(
    ("strategy", "outdated"),
    [
        ({"type": "RollingUpdate"}, [0, 1, 2]),
        ({"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}, [2]),
        ({"type": "OnDelete"}, []),
    ],
)
def test_pods_that_are_held_back_or_surplus_are_not_outdated(release, monkeypatch, strategy, outdated):
    pod = {"metadata": {"uid": "u", "labels": {"controller-revision-hash": "old"}}, "status": {}}
    found = {
        "metadata": {"generation": 1},
        "spec": {"replicas": 3, "updateStrategy": strategy},
        "status": {"replicas": 4, "updateRevision": "new"},
    }
    monkeypatch.setattr(stateful_set, "read_object", lambda path, _: pod if "/pods/" in path else found)
    states = stateful_set.StatefulSet(release, {}).rollout().pods
    assert [ordinal for ordinal, each in states.items() if each.is_outdated] == outdated


async def test_a_new_pod_believes_the_name_server_and_not_its_hosts_file(monkeypatch):
    answers = ["old", None, "old", "new"]

    async def look_up(name):
        if (answer := answers.pop(0) if name.endswith(".") else "new") is None:
            raise socket.gaierror(socket.EAI_NONAME, "unknown")
        return [answer]

    monkeypatch.setattr(own_name, "look_up", look_up)
    monkeypatch.setattr(own_name, "_RETRY_S", 0)
    await own_name.wait_for_name("k-0.d", "new", 900)
    assert not answers
