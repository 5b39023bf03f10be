"""An open session of the ZooKeeper port follows the ACLs of its user."""

import pytest

from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.changes import ChangeRights
from raftkafka.metadata.commands import AddAcl, RemoveAcl
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.events import AddWatchMode, EventType
from raftkafka.model.zookeeper.requests import AddWatch, GetData
from raftkafka.services.zookeeper.guard import ZooKeeperGuard
from raftkafka.settings.values import AuthorizerSettings
from tests.support.rights import grants
from tests.support.rights.grants import Right
from tests.unit.services.zookeeper.port import Link, Port, create, refused


@pytest.fixture
async def port(world):
    """`session(user, *rights)` connects a user who has these rights at the host of the connection."""
    world.start_brokers(1)
    authorizer = Authorizer(settings=AuthorizerSettings(), store=world.store, now=lambda: 0.0)
    world.controller.guard = ChangeRights(authorizer=authorizer, settings=world.settings)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    port = Port(world, guard=ZooKeeperGuard(authorizer=authorizer, passwords=None, listener="ZOOKEEPER"))

    async def session(user, *rights):
        link = Link()
        link.user = user
        world.commit(*[AddAcl(acl=each.given_to(user, link.host)) for each in rights])
        return await port.connect(link)

    port.session = session
    yield port
    await port.service.stop()


async def test_the_controller_refuses_a_write_without_alter_on_the_cluster(port, world):
    link = await port.session("ann", *grants.all_but(["ALTER CLUSTER"], "ALTER CLUSTER"))
    assert await port.ask(link, create("/a")) == refused(ZkErrorCode.NOAUTH)
    assert world.store.image.znodes.get("/a") is None


async def test_a_persistent_watch_ends_with_the_right_to_describe_the_cluster(port, world):
    describes = Right("DESCRIBE", "CLUSTER")
    writer, watcher = await port.session("bob", Right("ALTER", "CLUSTER")), await port.session("ann", describes)
    await port.ask(watcher, AddWatch(path="/", mode=AddWatchMode.PERSISTENT_RECURSIVE))
    await port.ask(writer, create("/before"))
    world.commit(RemoveAcl(acl=describes.given_to("ann", watcher.host)))
    await port.ask(writer, create("/after"))
    assert watcher.told[1:] == [(EventType.NODE_CREATED, "/before")]


async def test_the_configs_of_a_topic_need_the_right_to_them(port, world):
    for name in ("own", "other"):
        world.create(name, 1, retention_ms="12345")
    link = await port.session("ann", Right("DESCRIBE", "CLUSTER"), Right("DESCRIBE_CONFIGS", "TOPIC", "own"))
    assert b"12345" in (await port.ask(link, GetData(path="/config/topics/own", watch=False))).data
    assert await port.ask(link, GetData(path="/config/topics/other", watch=False)) == refused(ZkErrorCode.NOAUTH)
