"""With random ACLs, no API or route changes or shows anything without the right."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.integration.rights.callers import ACTIONS
from tests.integration.rights.cluster import GuardedSite, Operator
from tests.integration.rights.rounds import Round
from tests.support.rights.rights import CLUSTER, OPERATIONS, acl


@pytest.fixture
async def play(tmp_path):
    """Starts the nodes, plays rounds that must find nothing, and returns what they have exercised."""
    sites = []

    async def play(nodes, seeds, *, races, acls=None):
        sites.append(site := GuardedSite(tmp_path / "cluster", nodes))
        await site.start()
        cluster, counts = site.cluster, Counter()
        async with Operator.of(cluster) as operator:
            for seed in seeds:
                played = Round(site, operator, seed, acls=acls)
                await played.play(races=races)
                assert not played.findings, f"seed {seed}:\n{played.report()}"
                counts += played.counts
        assert not [each for each in cluster.node_ids if "Traceback" in cluster.node_log(each)]
        return counts

    yield play
    for each in sites:
        each.close()


def viewer(scene):
    """May describe everything but one topic, and write to another."""
    user = f"User:{scene.user}"
    return [
        *[acl(user, "DESCRIBE", kind, CLUSTER if kind == "CLUSTER" else "*") for kind in OPERATIONS],
        acl(user, "ALL", "TOPIC", scene.topics[2], deny=True),
        acl(user, "WRITE", "TOPIC", scene.topics[1]),
    ]


async def test_a_viewer_changes_nothing_else_and_sees_no_hidden_topic(play):
    counts = await play(1, [1], races=5, acls=viewer)
    assert all(counts["served", *each] + counts["refused", *each] for each in ACTIONS)
    assert counts["shown", "topic"]
    assert counts["audited", "http"]


@pytest.mark.release
async def test_a_user_who_may_empty_the_registry_needs_no_acl_on_a_subject(play):
    def acls(scene):
        user = f"User:{scene.user}"
        return [acl(user, "ALTER", "CLUSTER", CLUSTER), acl(user, "DELETE", "TOPIC", "_schemas")]

    assert (await play(1, [1], races=0, acls=acls))["changed", "version"]


@pytest.mark.nightly
@pytest.mark.timeout(1800)
async def test_random_acls_on_three_nodes(play):
    counts = await play(3, range(1, 21), races=20)
    changed = {key[1] for key in counts if key[0] == "changed"}
    shown = {key[1] for key in counts if key[0] == "shown"}
    # The users have had enough rights for the observations to mean something.
    assert changed >= {"topic", "partitions", "config", "start", "end", "members", "offset", "transaction", "acl"}
    assert changed >= {"share start", "link", "version", "compatibility"}
    assert shown >= {"link", "link pattern", "subject", "schema"}
    assert shown >= {"topic", "topic id", "record", "config", "group", "offset", "transaction", "user"}
