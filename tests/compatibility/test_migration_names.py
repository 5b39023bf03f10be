"""ACLs of release 0.2.0: `rk lint` reports those whose effect changes, and all others keep their effect on every node."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from raftkafka.client import Admin
from raftkafka.model.rights import AclFilter
from raftkafka.operations.certificates import issue_into
from raftkafka.operations.local.layout import HOST
from tests.compatibility.mixed_cluster import mixed_cluster
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.nodes.security import AUTHORIZER
from tests.support.release import RELEASE_0_2_0, release
from tests.support.rk import rk_async
from tests.support.security.named_callers import creatable, has_ipv6, presenting, rule
from tests.support.security.subjects import EMAIL, certify, former_spelling, java_spelling, with_email
from tests.support.waiting import eventually

pytestmark = [
    pytest.mark.release,
    pytest.mark.timeout(900),
    pytest.mark.usefixtures("client_of_old_nodes"),
    pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6"),
]

KEPT = [
    rule("ALLOW", "allowed", former_spelling("alice")),
    rule("ALLOW", "mapped", "mail-bob"),
    rule("ALLOW", "short-ipv6", host="::1"),
    *[rule("ALLOW", each) for each in ("denied", "network", "host-name")],
    rule("DENY", "denied", former_spelling("alice")),
]
CHANGED = [
    rule("ALLOW", "java", java_spelling("alice")),
    rule("ALLOW", "long-ipv6", host="0:0:0:0:0:0:0:1"),
    rule("DENY", "network", host="127.0.0.0/8"),
]
IDLE = [rule("DENY", "host-name", host="localhost"), rule("DENY", "secret*")]
TOPICS = {each.resource_name for each in (*KEPT, *CHANGED)}
BEFORE = {
    "alice": {"allowed", "network", "host-name"},
    "bob": {"mapped", "denied", "network", "host-name"},
    "root": TOPICS,
    "::1": {"short-ipv6", "denied", "network", "host-name"},
}
AFTER = {
    "alice": {"allowed", "java", "host-name"},
    "bob": {"mapped", "denied", "host-name"},
    "root": TOPICS,
    "::1": BEFORE["::1"] | {"long-ipv6"},
}


class Named:
    """The first listener of `cluster` has no login, and its clients are super users. The others need a certificate."""

    def __init__(self, directory: Path) -> None:
        self.cluster = mixed_cluster(directory, release(RELEASE_0_2_0))
        certs = directory / "certs"
        store = issue_into(certs, "node", hosts=[HOST, "::1"])
        self.tls = {
            each: presenting(certify(certs, each, with_email(each))) for each in ("alice", "bob", "eve", "root")
        }
        self.more = {each: self.cluster.more_ports() for each in self.cluster.node_ids}
        for node_id, more in self.more.items():
            listeners = (
                f"PLAINTEXT://{self.cluster.place(node_id).address},SSL://{HOST}:{more.client},SIX://[::1]:{more.raft}"
            )
            settings = {
                "listeners": listeners,
                "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SIX:SSL",
                "ssl.keystore.location": str(store),
                "ssl.truststore.location": str(certs / "ca.pem"),
                "ssl.client.auth": "required",
                "ssl.principal.mapping.rules": f"RULE:^{EMAIL}=(bob)@example.com,.*$/mail-$1/,DEFAULT",
                "authorizer.class.name": AUTHORIZER,
                "super.users": f"User:ANONYMOUS;User:{former_spelling('root')}",
            }
            self.cluster.configure(node_id, settings)

    async def verdicts(self, node_id: int) -> dict[str, set[str]]:
        more = self.more[node_id]
        found = {
            each: await creatable(HOST, more.client, TOPICS, tls=self.tls[each]) for each in ("alice", "bob", "root")
        }
        return {**found, "::1": await creatable("::1", more.raft, TOPICS, tls=self.tls["eve"])}

    async def warnings(self) -> list[str]:
        done = await rk_async("lint", "--json", *[each.properties for each in self.cluster.places])
        assert done.stderr == "", done.stdout
        found = json.loads(done.stdout)["findings"]
        return [each["text"] for each in found if each["level"] == "warning" and "the stored" in each["text"]]


async def test_lint_reports_what_changes_and_the_former_spellings_keep_matching(tmp_path: Path) -> None:
    named = Named(tmp_path / "cluster")
    cluster = named.cluster
    try:
        cluster.start()
        for node_id in cluster.node_ids:  # release 0.2.0 has another path for its health
            await cluster.logged(node_id, "is ready")
        async with Admin(cluster.bootstrap) as admin:
            await admin.create_acls([*KEPT, *CHANGED, *IDLE])

        async def has_arrived() -> bool:
            return [await named.verdicts(each) for each in cluster.node_ids] == [BEFORE] * 3

        await eventually(has_arrived, "the old nodes apply the ACLs")
        warnings = await named.warnings()
        assert len(warnings) == len(CHANGED) + len(IDLE), warnings
        for acls, words in ((CHANGED, "has no effect in release 0.2.0"), (IDLE, "can never match")):
            for acl in acls:
                assert any(f"topic {acl.resource_name}" in each and words in each for each in warnings), acl

        await cluster.stop()
        cluster.old.clear()
        cluster.start()
        await cluster.ready()
        assert [await named.verdicts(each) for each in cluster.node_ids] == [AFTER] * 3

        async with Admin(cluster.bootstrap) as admin:
            filters = [AclFilter(resource_name=each.resource_name, host=each.host) for each in IDLE]
            assert await admin.delete_acls(filters) == IDLE
    finally:
        cluster.close()
    assert_no_traceback([cluster])
