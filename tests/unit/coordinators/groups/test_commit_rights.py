"""The rights to a commit, on a connection that remembers what it was granted."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.handlers.authorization.commits import CommitRights
from raftkafka.handlers.authorization.dispatch import METADATA_WAIT_S
from raftkafka.handlers.authorization.permits import Permits
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclOperation, AclResourceType
from tests.support.rights.api_table import commit_row
from tests.unit.coordinators.groups.commit_connection import Client, frame
from tests.unit.coordinators.groups.consumers import Coordinator
from tests.unit.coordinators.groups.group_broker import CONTEXT

E = ErrorCode
GROUP, TOPIC = (AclResourceType.GROUP, "g"), (AclResourceType.TOPIC, "foo")


class Acls:
    """Stands for the authorizer. `rights` are the resources that the client may read."""

    def __init__(self):
        self.rights, self.asked, self.audited, self.is_current = frozenset({GROUP, TOPIC}), 0, [], True

    @property
    def generation(self):
        return hash(self.rights)

    def allows(self, _, operation, *resource):
        self.asked += 1
        return operation == AclOperation.READ and resource in self.rights

    def refused(self, _, operation, *resource, api):
        self.audited.append((api, operation, resource))

    def is_super_user(self, _):
        return False


@pytest.fixture
async def scene(world):
    node, acls = await Coordinator.of(world), Acls()
    permits = Permits(authorizer=acls, store=world.store, settings=world.settings, is_current=lambda: acls.is_current)
    client = await Client.connect(node, rights=CommitRights(permits, world.store))
    return SimpleNamespace(node=node, acls=acls, client=client)


@pytest.mark.parametrize("version", [9, 10])
@pytest.mark.parametrize(
    ("right", "code"), [(GROUP, E.GROUP_AUTHORIZATION_FAILED), (TOPIC, E.TOPIC_AUTHORIZATION_FAILED)]
)
async def test_a_revoked_right_refuses_and_audits_each_later_commit(scene, right, code, version):
    assert await scene.client.ask(frame(1, version=version), version=version) == [E.NONE]
    scene.acls.asked = 0
    assert (await scene.client.ask(frame(2, version=version), version=version), scene.acls.asked) == ([E.NONE], 0)
    scene.acls.rights -= {right}
    assert await scene.client.ask(*[frame(3, version=version)] * 2, version=version) == [code] * 2
    assert scene.acls.audited == [("OFFSET_COMMIT", AclOperation.READ, right)] * 2
    assert scene.node.shown() == {"foo": 2}


async def test_a_granted_commit_opens_no_other_group_or_topic(scene):
    frames = frame(), frame(group_id="other"), frame(name="t"), frame(name="missing")
    expected = [E.NONE, E.GROUP_AUTHORIZATION_FAILED, E.TOPIC_AUTHORIZATION_FAILED, E.TOPIC_AUTHORIZATION_FAILED]
    assert await scene.client.ask(*frames) == expected
    assert len(scene.node.logged()) == 1


async def test_a_granted_commit_opens_no_transaction(scene):
    context, fields = replace(CONTEXT), {"group_id": "g", "topics": (commit_row("foo"),)}
    await scene.client.handler(context, OffsetCommit(**fields))
    request = TxnOffsetCommit(transactional_id="x", producer_id=7, producer_epoch=0, **fields)
    [topic] = scene.client.handler(context, request).topics
    assert topic.partitions[0].error_code is E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    assert scene.acls.audited == [("TXN_OFFSET_COMMIT", AclOperation.WRITE, (AclResourceType.TRANSACTIONAL_ID, "x"))]


async def test_a_commit_whose_topics_are_all_denied_creates_no_group(scene):
    assert await scene.client.ask(frame(name="t")) == [E.TOPIC_AUTHORIZATION_FAILED]
    assert list(scene.node.world.groups.shard_of("g")) == []


async def test_a_commit_waits_until_the_node_has_read_the_acls(scene):
    scene.acls.is_current = False
    assert (await scene.client.ask(frame()), scene.acls.asked) == ([], 0)
    scene.acls.is_current = True
    await asyncio.sleep(0.1)
    assert (scene.client.codes(), scene.node.shown()) == ([E.NONE], {"foo": 5})


async def test_the_wait_for_the_acls_is_bounded(scene):
    scene.acls.is_current = False
    await scene.client.send(frame())
    await asyncio.sleep(METADATA_WAIT_S + 1)
    assert (scene.client.codes(), scene.node.shown()) == ([E.COORDINATOR_NOT_AVAILABLE], {})
