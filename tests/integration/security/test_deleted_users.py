"""The deletion of a user ends its open connections."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, AuthenticationFailedError
from tests.support.nodes.security import SECURE
from tests.support.rk import rk_async


@pytest.fixture
async def secured(new_cluster):
    cluster = new_cluster(1, {}, security=SECURE)
    cluster.start()
    await cluster.ready()
    await cluster.security.prepare("ann", "bob")
    return cluster


async def test_a_deleted_user_is_no_longer_served_and_others_are(secured):
    def client(user, mechanism):
        return Admin(secured.bootstrap, **secured.security.options(user, sasl_mechanism=mechanism))

    async with secured.security.admin() as admin:
        for user in ("ann", "bob"):
            await admin.set_password(user, SECURE.password)
        async with (
            client("ann", "SCRAM-SHA-512") as by_scram,
            client("ann", "PLAIN") as by_plain,
            client("bob", "SCRAM-SHA-512") as other,
        ):
            for each in (by_scram, by_plain, other):
                await each.list_topics()
            await admin.delete_user("ann")
            # An application keeps running until it is restarted with its new password.
            await admin.set_password("bob", "another password")
            for each in (by_scram, by_plain):
                with pytest.raises(AuthenticationFailedError):
                    await each.list_topics()
            await other.list_topics()


async def test_an_operator_can_remove_its_own_user_and_then_its_acls(secured, tmp_path):
    server = ("--server-properties", secured.place(1).properties)
    await rk_async("user", "set", "ann", *server, stdin="secret")
    await rk_async("acl", "allow", "all", "--user", "ann", "--cluster", *server)
    (login := tmp_path / "ann.properties").write_text(
        f"security.protocol=SASL_SSL\nssl.ca.location={secured.security.trusted}\n"
        "sasl.mechanism=SCRAM-SHA-512\nsasl.username=ann\nsasl.password=secret\n"
    )
    options = ("--command-config", login, "--allow-deletion", "--allow-lockout")
    await rk_async("apply", "-", *options, servers=secured.bootstrap, stdin="users: {}\nacls: []\nversion: 1\n")
    async with secured.security.admin() as admin:
        assert await admin.describe_user_scram_credentials() == []
    assert "ann" not in (await rk_async("acl", "list", *server)).stdout
