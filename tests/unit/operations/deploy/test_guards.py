"""What `rk deploy --install` refuses before it changes a host."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy.remote import guards
from raftkafka.operations.deploy.wishes import Draft
from tests.unit.operations.deploy.fake_hosts import DOWN, EMPTY, FakeHost, Site

WIPED = {"has_data": False}
UNFOUNDED = {"has_data": False, "may_found": True}


@pytest.mark.parametrize(("build", "status"), [("0.6.0-a", {"feature_level": 16}), ("0.1.0-a", None)])
def test_a_cluster_below_level_17_is_not_rolled_but_may_start_after_a_full_stop(build, status):
    hosts = Site().hosts
    guards.check_level(hosts, {"feature_level": 17})
    hosts[1].change(build="0.7.0-a", running_build=build)
    with pytest.raises(ConfigurationError, match=r"nothing was changed.*release 0\.6\.0.*copy their disks"):
        guards.check_level(hosts, status)
    hosts[1].change(**DOWN)
    guards.check_level(hosts, None)


@pytest.mark.parametrize(
    ("record", "is_new", "said"),
    [
        ({}, True, "--recover"),
        ({"deployment": "other"}, False, "another cluster"),
        ({"revision": 2}, False, "git pull"),
    ],
)
def test_a_directory_changes_only_its_own_cluster_and_undoes_nothing(record, is_new, said):
    site = Site()
    draft = Draft(cluster=site.cluster, stored=site.cluster, notes=())
    guards.check_directory(Path("cluster"), draft, site.hosts)
    site.hosts[2].change(record={**site.hosts[2].facts.record, **record})
    with pytest.raises(ConfigurationError, match=said):
        guards.check_directory(Path("cluster"), replace(draft, stored=None) if is_new else draft, site.hosts)


@pytest.mark.parametrize(
    ("hosts", "was_founded", "founds_again", "outcome"),
    [
        ([EMPTY, EMPTY, EMPTY], False, False, False),
        ([UNFOUNDED, EMPTY, EMPTY], False, False, False),
        ([{}, UNFOUNDED, UNFOUNDED], False, False, True),
        ([{}, {}, EMPTY], True, False, True),
        ([{}, EMPTY, WIPED], True, False, "restore-from-copies"),
        ([EMPTY, EMPTY, EMPTY], True, False, "--found-again"),
        ([WIPED, WIPED, WIPED], False, False, "--found-again"),
        ([WIPED, EMPTY, EMPTY], True, True, True),
        ([{}, EMPTY, EMPTY], True, True, "has some"),
    ],
)
def test_a_cluster_is_founded_once(hosts, was_founded, founds_again, outcome):
    """The outcome is whether the cluster exists, or a refusal."""
    site = Site()
    for host, facts in zip(site.hosts, hosts, strict=True):
        host.change(**facts)
    is_founded = guards.is_founded(replace(site.cluster, founded=was_founded), site.hosts)
    cluster = replace(site.cluster, founded=is_founded)
    if isinstance(outcome, bool):
        assert is_founded == outcome
        guards.check_founding(cluster, site.hosts, founds_again=founds_again)
    else:
        with pytest.raises(ConfigurationError, match=outcome):
            guards.check_founding(cluster, site.hosts, founds_again=founds_again)


def broker(node_id, *, fenced=False):
    return {"node_id": node_id, "host": "old", "fenced": fenced}


@pytest.mark.parametrize("facts", [EMPTY, WIPED, {"record": {}}])
def test_a_machine_takes_no_id_of_a_node_that_keeps_running(facts):
    site = Site()
    site.hosts[2].change(**DOWN)
    guards.check_successors(site.hosts, [], [broker(3)])  # it has only crashed
    site.hosts[2].change(**facts)
    guards.check_successors(site.hosts, [], [broker(1), broker(3, fenced=True)])
    guards.check_successors(site.hosts, [FakeHost(site, 3)], [broker(3)])
    with pytest.raises(ConfigurationError, match="still runs at old"):
        guards.check_successors(site.hosts, [], [broker(3)])


def test_a_node_that_the_description_lacks_is_named_and_prevents_a_rotation():
    site = Site()
    site.hosts[0].change(further_nodes=[4])
    guards.check_rotation(site.cluster, site.hosts, [broker(3), broker(4)])
    assert "node 5 on old" in next(guards.advice(site.cluster, site.hosts, [broker(4), broker(5)]))
    with pytest.raises(ConfigurationError, match="lock it out"):
        guards.check_rotation(site.cluster, site.hosts, [broker(5)])
