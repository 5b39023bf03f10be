"""Cluster files with scopes, and `rk apply --check`, against a real node."""

from __future__ import annotations

import json
import subprocess

import pytest

from raftkafka.client import Admin, ApiError
from tests.support.nodes.security import AUTHORIZER
from tests.support.rk import command, rk
from tests.support.waiting import eventually

ALLOW_ALL = "--allow-deletion", "--allow-topic-deletion", "--allow-removed-denials"
GRANT = "  - {principal: 'User:billing.app', allow: read, topic: shop.orders}\n"
SHOP = f"""\
scope:
  prefixes: [shop., dlq.shop.]
  except: {{topics: [shop.totals-, dlq.shop.], groups: [shop.mail]}}
topics:
  shop.orders: {{partitions: 1}}
groups: {{}}
users:
  shop.app: {{password-env: SECRET}}
acls:
  - {{principal: 'User:shop.app', allow: all, topic: shop.totals-, prefixed: true}}
  - {{principal: 'User:shop.app', allow: read, group: shop.mail}}
{GRANT}\
quotas: [{{user: shop.app, producer_byte_rate: 1000000}}]
version: 1
"""
BILLING = """\
scope: {prefixes: [billing.]}
topics: {billing.invoices: {}}
groups: {billing.app: {configs: {consumer.session.timeout.ms: 50000}}}
users: {billing.app: {password-env: SECRET}}
acls: [{principal: 'User:billing.app', allow: all, topic: billing., prefixed: true}]
quotas: []
version: 1
"""


async def test_two_teams_share_a_cluster_with_streams_and_a_worker(new_cluster, tmp_path):
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"})
    cluster.start()
    await cluster.ready()
    at = "--bootstrap-server", cluster.bootstrap, "--timeout-ms", 60_000

    def apply(text: str, *options: str, code: int = 0) -> dict:
        env = {} if "--check" in options else {"SECRET": "a password"}
        return json.loads(rk("apply", "-", *at, "--json", *options, stdin=text, code=code, env=env).stdout)

    def summary(document: dict) -> list[tuple[str, str, str]]:
        return [(each["action"], each["section"], each["name"]) for each in document["changes"]]

    missing = apply(BILLING, "--check", code=3)
    assert summary(missing) == [
        ("create", "acls", "billing."),
        ("create", "topics", "billing.invoices"),
        ("alter", "groups", "billing.app"),
        ("create", "users", "billing.app"),
    ]
    assert apply(BILLING) == missing | {"made": 4}
    assert apply(SHOP, *ALLOW_ALL)["made"] == 6

    await cluster.create_topic("shop.totals-counts-changelog")
    (tmp_path / "tasks.py").write_text("def send(record): pass\n", encoding="utf-8")
    words = command("worker", "tasks:send", "--topic=shop.orders", "--group=shop.mail", *at)
    async with Admin(cluster.bootstrap) as admin:

        async def has_its_group() -> bool:
            return (await admin.describe_groups(["shop.mail"]))[0].state != "Dead"

        with subprocess.Popen(words, cwd=tmp_path) as worker:
            try:
                await eventually(has_its_group, "the worker has set up its group")
            finally:
                worker.kill()
    whole = rk("export", *at).stdout
    assert ("  dlq.shop.mail:" in whole, "  shop.mail:" in whole) == (True, True)

    exported = rk("export", "--scope-of", "-", *at, stdin=SHOP).stdout
    assert ("changelog" in exported, "invoices" in exported, "shop.orders:" in exported) == (False, False, True)
    for text in (BILLING, SHOP, exported):
        assert apply(text, *ALLOW_ALL) == {"drifted": False, "changes": [], "conflicts": [], "made": 0}

    revoked = SHOP.replace(GRANT, "")
    refused = apply(revoked, code=1)
    assert (summary(refused), refused["made"]) == ([("delete", "acls", "shop.orders")], 0)
    assert (refused["changes"][0]["needs"], refused["changes"][0]["line"]) == (["--allow-deletion"], None)
    assert apply(revoked, "--allow-deletion")["made"] == 1
    grant = "- principal: User:billing.app\n    allow: [read]\n    topic: shop.orders\n  "
    assert rk("export", *at).stdout == whole.replace(grant, "") != whole


async def test_a_user_that_only_sees_its_own_prefix_checks_for_drift(new_cluster):
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    cluster.start()
    await cluster.ready()
    at = "--bootstrap-server", cluster.bootstrap, "--timeout-ms", 60_000
    await cluster.create_topic("shop.orders", partitions=2)
    await cluster.create_topic("hidden")
    rights = """\
acls:
  - {principal: 'User:ANONYMOUS', allow: [describe, describe-configs], cluster: true}
  - {principal: 'User:ANONYMOUS', allow: [describe, describe-configs], topic: shop., prefixed: true}
  - {principal: 'User:other', allow: all, topic: '*'}
version: 1
"""
    rk("apply", "-", *at, "--allow-lockout", stdin=rights)
    assert "cannot see the whole scope" in rk("export", "--prefix", "hid", *at, code=1).stderr
    exported = rk("export", "--prefix", "shop.", *at).stdout
    assert rk("apply", "-", *at, "--check", stdin=exported).stdout == "Nothing to change.\n"

    other = "scope: {prefixes: shop.}\ntopics: {shop.orders: {partitions: 1}, shop.new: {}}\nacls: []\nversion: 1"
    printed = rk("apply", "-", *at, "--check", stdin=other, code=3).stdout.splitlines()
    assert printed[-2:] == [
        "! topic shop.orders has 2 partitions, and partitions cannot be removed",
        "The cluster has drifted: 4 differences.",
    ]
    wrong = rk("apply", "-", *at, "--check", "--json", stdin=other.replace("shop.new", "new"), code=1)
    assert (wrong.stdout, "-:2: topic new is outside the scope" in wrong.stderr) == ("", True)


async def test_an_outer_scope_spares_the_topics_of_a_team_with_only_prefixed_rights(new_cluster):
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    cluster.start()
    await cluster.ready()
    at = "--bootstrap-server", cluster.bootstrap, "--timeout-ms", 60_000

    def apply(prefixes: str, topics: str, *options: str, code: int = 0) -> subprocess.CompletedProcess:
        text = f"{{scope: {{prefixes: {prefixes}}}, topics: {{{topics}}}, version: 1}}"
        return rk("apply", "-", *at, "--allow-topic-deletion", *options, stdin=text, code=code)

    rights = """\
acls:
  - {principal: 'User:ANONYMOUS', allow: [describe, describe-configs], cluster: true}
  - {principal: 'User:ANONYMOUS', allow: all, topic: shop., prefixed: true}
  - {principal: 'User:other', allow: all, topic: '*'}
version: 1
"""
    rk("apply", "-", *at, "--allow-lockout", stdin=rights)
    assert apply("shop.pay.", "shop.pay.in: {}").stderr == ""
    assert "does not record that this file owns the prefix other." in apply("other.", "").stderr
    for options in ((), ("--dry-run",)):
        refused = apply("shop.", "shop.cart: {}", *options, code=1).stderr
        assert "another file has the scope shop.pay., and this one would delete topic shop.pay.in" in refused
    assert rk("topic", "list", *at).stdout == "shop.pay.in\n"
    assert apply("shop., except: shop.pay.", "").stdout == "Nothing to change.\n"
    assert apply("[shop., shop.pay.]", "shop.pay.in: {}").stdout == "Nothing to change.\n"
    assert apply("shop.", "").stdout.startswith("- topic shop.pay.in")


async def test_a_team_cannot_keep_the_operators_from_deleting_what_it_may_not_change(new_cluster):
    cluster = new_cluster(1, {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    cluster.start()
    await cluster.ready()
    at = "--bootstrap-server", cluster.bootstrap, "--timeout-ms", 60_000
    rights = """\
acls:
  - {principal: 'User:ANONYMOUS', allow: [describe, describe-configs], cluster: true}
  - {principal: 'User:ANONYMOUS', allow: all, topic: shop., prefixed: true}
  - {principal: 'User:ANONYMOUS', allow: all, topic: pay}
  - {principal: 'User:other', allow: all, topic: '*'}
version: 1
"""
    rk("apply", "-", *at, "--allow-lockout", stdin=rights)
    team = "{scope: {prefixes: shop.}, topics: {}, users: {}, acls: [], quotas: [], version: 1}"
    assert (
        "owns the prefix shop. in users, acls, quotas:" in rk("apply", "-", *at, "--keep-unlisted", stdin=team).stderr
    )
    async with Admin(cluster.bootstrap) as admin:
        with pytest.raises(ApiError, match="CLUSTER_AUTHORIZATION_FAILED"):
            await admin.sync_scopes("pay", claimed=["topics"])  # it would also cover payroll
        assert [(each.section, each.prefix) for each in await admin.sync_scopes()] == [("topics", "shop.")]
