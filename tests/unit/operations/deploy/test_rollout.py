"""The order in which `rk deploy --install` touches nodes, and where it stops."""

from __future__ import annotations

import contextlib
import itertools
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.operations.deploy.cluster import Node
from raftkafka.operations.deploy.membership import with_hosts, with_voters
from raftkafka.operations.deploy.remote import plan, rotation
from raftkafka.operations.deploy.remote.live_cluster import LiveCluster
from raftkafka.operations.deploy.remote.rollout import Rollout, resumable
from raftkafka.operations.deploy.remote.session import Finished, HostError
from tests.unit.operations.deploy.fake_hosts import DOWN, EMPTY, FakeHost, Site


def roll(site, works, leaving=()):
    leaving = {host.name: host for host in leaving}
    Rollout(site.cluster, LiveCluster(site.hosts, 1), works, leaving=leaving, rotation=None).run()
    return site.events


def turn(node):
    return [f"remember {node}", f"install {node}", f"may-stop {node}", f"restart {node}", f"wait {node}"]


def test_nodes_restart_one_at_a_time_with_permission_and_the_controller_last():
    site = Site()
    assert roll(site, site.works()) == [*turn(2), *turn(3), *turn(1)]


@pytest.mark.parametrize("failing", turn(2))
def test_the_first_failure_leaves_the_other_hosts_untouched(failing):
    site = Site()
    site.failing.add(failing)
    with pytest.raises(HostError, match=failing):
        roll(site, site.works())
    assert site.events == turn(2)[: turn(2).index(failing) + 1]


def test_a_node_that_is_down_comes_first_and_needs_no_permission():
    site = Site()
    site.hosts[0].change(**DOWN)
    assert roll(site, site.works()) == ["install 1", "restart 1", "wait 1", *turn(2), *turn(3)]


def test_a_node_that_catches_up_is_awaited_before_another_one_stops():
    site = Site()
    site.hosts[2].change(is_ready=False)
    assert roll(site, site.works())[:2] == ["wait 3", "remember 2"]


def test_a_node_that_an_interrupted_run_has_restarted_is_seen_to_be_back():
    site = Site()
    site.hosts[1].change(has_fallback=True)
    assert roll(site, site.works(restarts=False, files=())) == ["wait 2"]


def test_a_plain_restart_installs_nothing():
    site = Site()
    site.hosts[2].change(**DOWN)
    LiveCluster(site.hosts, 1).restart_all()
    assert site.events == ["restart 3", "wait 3", *[each for each in (*turn(2), *turn(1)) if "install" not in each]]


def test_a_failure_is_not_to_be_repeated_as_it_is(capsys):
    for error, advice in ((HostError(), "once that is mended"), (KeyboardInterrupt(), "to continue it")):
        with pytest.raises(type(error)), resumable():
            raise error
        assert advice in capsys.readouterr().err


def test_new_certificates_restart_nothing():
    site = Site()
    assert roll(site, site.works(restarts=False)) == ["install 2", "install 3", "install 1"]


def test_a_new_host_joins_before_a_voter_leaves_and_then_gets_partitions():
    site = Site(5)
    gone, site.brokers = site.hosts.pop(0), [1, 2, 3, 4]
    site.cluster = with_voters(
        replace(site.cluster, nodes=site.cluster.nodes[1:], leaving=site.cluster.nodes[:1]), {1, 2, 3}
    )
    site.hosts[-1].change(**EMPTY)
    assert roll(site, site.works(restarts=False, files=()), [gone]) == [
        *("lacks-share 5", "install 5", "restart 5", "wait 5"),
        *("add-voter 4", "remove 1", "retire 1"),
        *("balance --no-wait", "has-share 5"),
    ]


def test_a_replaced_machine_stops_with_permission_before_its_successor_starts():
    site = Site()
    site.hosts[2].change(**EMPTY)
    site.cluster = replace(site.cluster, leaving=(Node(node_id=3, host="old", votes=True),))
    events = roll(site, site.works(restarts=False, files=()), [FakeHost(site, 3)])
    assert events == ["may-stop 3", "retire 3", "install 3", "restart 3", "wait 3"]


def test_a_rotation_that_fails_at_any_step_keeps_the_nodes_together_and_is_finished_later():
    for allowed in itertools.count():
        site = Site()
        live, happen, steps = LiveCluster(site.hosts, 1), site.happen, itertools.count()

        def checked(event, site=site, steps=steps, allowed=allowed, happen=happen):
            secrets = [each.facts.files for each in site.hosts]
            assert all(one["cluster.secret"] in other.values() for one in secrets for other in secrets)
            if next(steps) == allowed:
                raise HostError(event)
            happen(event)

        site.happen = checked
        first = rotation.begun(site.hosts)
        with contextlib.suppress(HostError):
            first.finish(live)
            break
        (rotation.unfinished(site.hosts) or first).finish(live)
        assert [each.facts.files for each in site.hosts] == [{"cluster.secret": first.new}] * 3
    assert allowed == 3 * 3 * 3 + 3


@pytest.mark.parametrize(("rotates", "build"), [(False, "1"), (True, "1-again-1")])
def test_a_build_is_tried_before_a_rotation_stops_its_node(rotates, build):
    site = Site()
    host, update = site.hosts[0], SimpleNamespace(bundle=lambda *_: {"node-1.pem": b""})
    host.step = lambda *words: "1-again-1 no libssl" if "--starts-node" in words else "1"
    node, program = site.cluster.nodes[0], SimpleNamespace(build="1")
    assert plan.work_of(host, node, update, program, options=(), restarts=False, rotates=rotates).build == build


def test_no_rotation_begins_while_the_secrets_differ_or_a_host_has_further_nodes():
    for facts in ({"files": {"cluster.secret": b"other"}}, {"further_nodes": [4]}):
        site = Site()
        site.hosts[1].change(**facts)
        with pytest.raises(HostError):
            rotation.begun(site.hosts)


def test_a_narrow_terminal_shows_the_whole_plan(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "20")
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    plan.show_steps([("a.example", 1, "settings log.retention.hours; restart")])
    assert capsys.readouterr().out == "HOST       NODE  PLAN\na.example  1     settings log.retention.hours; restart\n"


def test_the_draft_already_gives_a_leaving_vote_to_an_observer():
    cluster = with_hosts(Site(4).cluster, (), replaced=None, removed=["host-1"], installs=True)
    assert [node.node_id for node in cluster.nodes if node.votes] == [2, 3, 4]


def test_a_check_is_silent_unless_it_refuses(capsys):
    site = Site()
    site.hosts[0].rk = lambda *words: Finished(code=int(words[2] == 2), out="its plan", reason="too few brokers")
    LiveCluster(site.hosts, 1).check("cluster", "remove", 1)
    assert capsys.readouterr().err == ""
    with pytest.raises(HostError, match="too few brokers"):
        LiveCluster(site.hosts, 1).check("cluster", "remove", 2)
    assert "its plan" in capsys.readouterr().err
