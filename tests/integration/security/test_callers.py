"""HTTP and the ZooKeeper port give each user the same rights as the brokers do."""

from __future__ import annotations

import asyncio
import http.client
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio
from kazoo.client import KazooClient
from kazoo.exceptions import AuthFailedError, NoAuthError

from raftkafka.client import Admin, Producer
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.operations.local.layout import HOST
from tests.integration.security.basic_login import as_user
from tests.support.clusters import Cluster
from tests.support.console.http_client import Browser
from tests.support.nodes.ports import free_port
from tests.support.nodes.security import PASSWORD, SECURE, SUPER
from tests.support.waiting import PATIENCE_S

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(120)]

ZOOKEEPER = free_port()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def secured(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Cluster]:
    """`alice` may read `orders` and cannot see `salaries`."""
    properties = {"zookeeper.listener": f"127.0.0.1:{ZOOKEEPER}"}
    cluster = Cluster(tmp_path_factory.mktemp("secured") / "cluster", 1, properties, security=SECURE)
    try:
        cluster.start()
        await cluster.ready()
        await cluster.security.prepare()
        async with cluster.security.admin() as admin:
            await admin.set_password("alice", PASSWORD)
            for topic in ("orders", "salaries"):
                await admin.create_topic(topic)
            await admin.create_acls(
                [
                    AclBinding(
                        resource_type=AclResourceType.TOPIC,
                        resource_name="orders",
                        principal="User:alice",
                        operation=AclOperation.READ,
                    )
                ]
            )
        async with Producer(cluster.bootstrap, **cluster.security.options()) as producer:
            await producer.send_and_wait("orders", b"two books")
        yield cluster
        assert "Traceback" not in cluster.node_log(1)
    finally:
        cluster.close()


async def test_the_http_api_answers_each_user_by_his_rights(secured: Cluster) -> None:
    browser = await asyncio.to_thread(Browser, secured, 1)
    assert browser.session["has_users"]
    assert (await browser.ask("GET", "/topics"))[0] == 401

    async def topics(user: str) -> set[str]:
        status, found = await browser.ask("GET", "/topics", **as_user(user))
        assert status == 200
        return {each["name"] for each in found["topics"]}

    assert await topics(SUPER) == {"orders", "salaries"}
    assert await topics("alice") == {"orders"}
    status, found = await browser.ask("GET", "/topics/orders/messages?from=earliest", **as_user("alice"))
    assert (status, len(found["messages"])) == (200, 1)
    # A resource that the user may not see appears not to exist.
    hidden = await browser.ask("GET", "/topics/salaries", **as_user("alice"))
    missing = await browser.ask("GET", "/topics/missing", **as_user("alice"))
    assert hidden[0] == missing[0]
    assert str(hidden[1]).replace("salaries", "missing") == str(missing[1])
    for method, path, body in (
        ("POST", "/topics", {"name": "mine", "partitions": 1, "replication_factor": 1}),
        ("DELETE", "/topics/orders", {"confirm": "orders"}),
        ("POST", "/users", {"name": "eve", "password": "x"}),
        ("GET", "/rights", None),
    ):
        status, found = await browser.ask(method, path, body, **as_user("alice"))
        assert status == 403, (method, path, found)


async def test_transactions_are_shown_and_ended_by_rights(secured: Cluster) -> None:
    async with secured.security.admin() as admin:
        await admin.fence_producers(["shop"])  # creates the id
    browser = await asyncio.to_thread(Browser, secured, 1)
    for user, ids, code in (
        (SUPER, ["shop"], "INVALID_TXN_STATE"),
        ("alice", [], "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"),
    ):
        status, found = await browser.ask("GET", "/transactions", **as_user(user))
        assert (status, [each["id"] for each in found["transactions"]]) == (200, ids)
        status, found = await browser.ask("GET", "/transactions/hanging", **as_user(user))
        assert (status, found["hanging"], found["recent"]) == (200, [], [])
        _, refused = await browser.ask("POST", "/transactions/shop/abort", {}, **as_user(user))
        assert refused["error"]["code"] == code
    hidden = "/topics/salaries/partitions/0/transactions/0/abort"
    assert (await browser.ask("POST", hidden, {}, **as_user("alice")))[0] == 404


async def test_wrong_passwords_over_http_are_slowed_down(secured: Cluster) -> None:
    def ask() -> int:
        # Use a separate source address, or the other tests would be rate-limited too.
        port = secured.place(1).ports.http
        connection = http.client.HTTPConnection(HOST, port, timeout=20, source_address=("127.0.0.3", 0))
        try:
            connection.request("GET", "/api/v1/topics", headers=as_user(SUPER, "wrong"))
            return connection.getresponse().status
        finally:
            connection.close()

    assert [await asyncio.to_thread(ask) for _ in range(12)] == [401] * 10 + [429] * 2


def asked(act: Any, *logins: tuple[str, str]) -> Any:
    client = KazooClient(hosts=f"127.0.0.1:{ZOOKEEPER}", timeout=10.0)
    try:
        client.start(timeout=PATIENCE_S)
        for user, password in logins:
            client.add_auth("digest", f"{user}:{password}")
        return act(client)
    finally:
        client.stop()
        client.close()


async def test_the_zookeeper_port_asks_who_somebody_is(secured: Cluster) -> None:
    def topics(client: KazooClient) -> Any:
        return client.get_children("/brokers/topics")

    def change(client: KazooClient) -> Any:
        return client.create("/mine", b"")

    for logins in ((), (("alice", PASSWORD),)):
        for act in (topics, change):
            with pytest.raises(NoAuthError):
                await asyncio.to_thread(asked, act, *logins)
    assert {"orders", "salaries"} <= set(await asyncio.to_thread(asked, topics, (SUPER, PASSWORD)))
    assert await asyncio.to_thread(asked, change, (SUPER, PASSWORD)) == "/mine"
    with pytest.raises(AuthFailedError):
        await asyncio.to_thread(asked, topics, (SUPER, "wrong"))
    # A user with the right to describe the cluster can read but cannot change anything.
    async with Admin(secured.bootstrap, **secured.security.options()) as admin:
        await admin.set_password("carol", PASSWORD)
        await admin.create_acls(
            [
                AclBinding(
                    resource_type=AclResourceType.CLUSTER,
                    resource_name="kafka-cluster",
                    principal="User:carol",
                    operation=AclOperation.DESCRIBE,
                )
            ]
        )
    assert "orders" in await asyncio.to_thread(asked, topics, ("carol", PASSWORD))
    with pytest.raises(NoAuthError):
        await asyncio.to_thread(asked, change, ("carol", PASSWORD))


async def test_the_zookeeper_port_shows_configs_only_with_the_right_to_them(secured: Cluster) -> None:
    def configs(topic: str) -> Any:
        return lambda client: client.get(f"/config/topics/{topic}")

    async with Admin(secured.bootstrap, **secured.security.options()) as admin:
        await admin.set_password("dave", PASSWORD)
        await admin.create_acls(
            AclBinding(resource_type=kind, resource_name=name, principal="User:dave", operation=operation)
            for kind, name, operation in (
                (AclResourceType.CLUSTER, "kafka-cluster", AclOperation.DESCRIBE),
                (AclResourceType.TOPIC, "orders", AclOperation.DESCRIBE_CONFIGS),
            )
        )
    assert b"config" in (await asyncio.to_thread(asked, configs("orders"), ("dave", PASSWORD)))[0]
    with pytest.raises(NoAuthError):
        await asyncio.to_thread(asked, configs("salaries"), ("dave", PASSWORD))
    assert '"principal": "User:dave"' in await secured.logged(1, '"path": "/config/topics/salaries"')
