"""No request harms an internal topic, locks out the last administrator, or makes a look-alike user."""

from __future__ import annotations

from dataclasses import asdict, replace

import pytest

from raftkafka.broker.controller.administrators import Administrators
from raftkafka.client.admin.passwords import upsertion
from raftkafka.metadata import commands
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.decide import Decision
from raftkafka.model.api.acls import CreateAcls, DeleteAcls
from raftkafka.model.api.configs import AlterableConfig, AlterConfigsResource, IncrementalAlterConfigs, ResourceType
from raftkafka.model.api.partitions import CreatePartitions, NewPartitions
from raftkafka.model.api.quotas import AlterClientQuotas, QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.api.scram import AlterUserScramCredentials, ScramDeletion
from raftkafka.model.api.topics import CreateTopics, DeleteTopics, NewTopic, TopicToDelete
from raftkafka.model.api.znodes import ChangeZnodes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import (
    CLUSTER_NAME,
    AclBinding,
    AclFilter,
    AclOperation,
    AclPermission,
    AclResourceType,
    ScramCredential,
    ScramMechanism,
)
from raftkafka.model.topics import INTERNAL_TOPICS, OFFSETS_TOPIC
from raftkafka.model.zookeeper.ops import SetData
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.values import AuthorizerSettings, Settings
from tests.support.rights.checked import HOST, caller, errors_in, image

REFUSED = {ErrorCode.POLICY_VIOLATION}
CREDENTIAL = ScramCredential(salt=b"s", stored_key=b"k", server_key=b"k", iterations=4_096)


@pytest.fixture
async def office(world):
    """An active controller without logins, with both internal topics and the topic `orders`."""
    world.start_brokers(1, 2, 3)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    configs = (("cleanup.policy", "compact"),)
    for name in (*INTERNAL_TOPICS, "orders"):
        topic = NewTopic(name=name, replication_factor=2, configs=configs)
        assert not errors_in(await world.controller.handle(CreateTopics(topics=(topic,))))
    return world


async def codes(world, request):
    return errors_in(await world.controller.handle(request, caller("ANONYMOUS")))


# Internal topics


def configuring(topic, key, value, **more):
    change = AlterableConfig(name=key, value=value, operation=int(value is None))
    row = AlterConfigsResource(resource_type=ResourceType.TOPIC, resource_name=topic, configs=(change,))
    return IncrementalAlterConfigs(resources=(row,), **more)


@pytest.mark.parametrize("topic", sorted(INTERNAL_TOPICS))
async def test_an_internal_topic_keeps_its_partitions_and_its_records(office, topic):
    before = office.store.image.topic_by_name(topic)
    harmful = [
        CreatePartitions(topics=(NewPartitions(name=topic, count=7),)),
        CreatePartitions(topics=(NewPartitions(name=topic, count=7),), validate_only=True),
        DeleteTopics(topics=(TopicToDelete(name=topic),)),
        DeleteTopics(topics=(TopicToDelete(topic_id=before.topic_id),)),
        *[configuring(topic, "cleanup.policy", each) for each in ("delete", "compact,delete", "", None)],
        configuring(topic, "unclean.leader.election.enable", " True"),
        configuring(topic, "delete.retention.ms", "3"),
        configuring(topic, "max.message.bytes", "100", validate_only=True),
        configuring(topic, "min.insync.replicas", "3"),
    ]
    for request in harmful:
        assert await codes(office, request) == REFUSED, request
    assert office.store.image.topic_by_name(topic) == before
    for key, value in {"min.insync.replicas": "2", "leader.replication.throttled.replicas": "*"}.items():
        assert not await codes(office, configuring(topic, key, value))


async def test_the_other_topics_of_a_request_are_deleted_and_an_internal_one_only_on_purpose(office):
    request = DeleteTopics(topics=(TopicToDelete(name=OFFSETS_TOPIC), TopicToDelete(name="orders")))
    assert await codes(office, request) == REFUSED
    assert office.store.image.topic_ids.keys() == INTERNAL_TOPICS
    assert not await codes(office, DeleteTopics(topics=request.topics[:1], allows_internal=True))
    assert OFFSETS_TOPIC not in office.store.image.topic_ids


async def test_a_znode_cannot_end_the_compaction_of_an_internal_topic(office):
    change = SetData(path=f"/config/topics/{OFFSETS_TOPIC}", data=b'{"version": 1, "config": {}}', version=-1)
    with pytest.raises(ApiError, match="must be compact"):
        await office.controller.handle(ChangeZnodes(broker_id=1, session_id=1, cxid=1, identities=(), change=change))


# The last administrator


def limiting(kind, name, key, value, **more):
    operation = QuotaOperation(key=key, value=value or 0.0, remove=value is None)
    entry = QuotaAlteration(entity=(QuotaEntityPart(entity_type=kind, entity_name=name),), operations=(operation,))
    return AlterClientQuotas(entries=(entry,), **more)


@pytest.mark.parametrize(
    "quota",
    [
        ("user", None, "request_percentage", 0.0004),
        ("user", "ANONYMOUS", "request_percentage", 0.09),
        ("client-id", None, "request_percentage", 0.0004),
        ("client-id", "raftkafka-console", "request_percentage", 0.0004),
        ("ip", None, "connection_creation_rate", 0.0),
        ("ip", HOST, "connection_creation_rate", 0.0),
    ],
)
async def test_a_quota_locks_everybody_out_only_on_purpose(office, quota):
    before = office.store.applied_index
    assert await codes(office, limiting(*quota)) == REFUSED
    assert office.store.applied_index == before
    assert not await codes(office, limiting(*quota, allows_lockout=True))
    assert not await codes(office, limiting(*quota[:3], None))


async def test_the_quota_that_exempts_the_last_administrator_stays(office):
    assert not await codes(office, limiting("user", "ANONYMOUS", "request_percentage", 0.1))
    assert not await codes(office, limiting("user", None, "request_percentage", 0.0004))
    assert await codes(office, limiting("user", "ANONYMOUS", "request_percentage", None)) == REFUSED


def acl(user, permission=AclPermission.ALLOW, host="*"):
    return AclBinding(
        resource_type=AclResourceType.CLUSTER,
        resource_name=CLUSTER_NAME,
        principal=f"User:{user}",
        host=host,
        operation=AclOperation.ALTER,
        permission_type=permission,
    )


def password(user, credential=CREDENTIAL, mechanism=ScramMechanism.SHA_512):
    return commands.SetScramCredential(user=user, mechanism=mechanism, credential=credential)


def allow(user, **more):
    return commands.AddAcl(acl=acl(user, **more))


def deny(user, **more):
    return commands.AddAcl(acl=acl(user, AclPermission.DENY, **more))


ROOT, ANN = [password("root")], [password("ann"), allow("ann")]
NO_ROOT, NO_ANN = password("root", None), password("ann", None)
SCRAM, OAUTH = ("SCRAM-SHA-512",), ("SCRAM-SHA-512", "OAUTHBEARER")


@pytest.mark.parametrize(
    ("mechanisms", "state", "user", "change", "is_lockout"),
    [
        (SCRAM, ROOT, "root", NO_ROOT, True),
        (SCRAM, [*ROOT, password("bob")], "root", NO_ROOT, True),
        (SCRAM, [*ROOT, allow("bob")], "root", NO_ROOT, True),
        (SCRAM, [*ROOT, *ANN], "root", NO_ROOT, False),
        (SCRAM, [*ROOT, password("ann"), allow("ann", host="10.0.0.0/8")], "root", NO_ROOT, False),
        (SCRAM, [*ROOT, password("root", mechanism=ScramMechanism.SHA_256)], "root", NO_ROOT, True),
        (("PLAIN",), [*ROOT, password("root", mechanism=ScramMechanism.SHA_256)], "root", NO_ROOT, False),
        (SCRAM, ANN, "root", NO_ANN, True),  # ann has deleted root a moment ago
        (SCRAM, ANN, "ann", commands.RemoveAcl(acl=acl("ann")), True),
        (SCRAM, ANN, "ann", deny("ann"), True),
        (SCRAM, ANN, "ann", deny("*", host=HOST), True),
        (SCRAM, ANN, "ann", deny("ann", host="10.0.0.1"), False),
        (SCRAM, [*ROOT, *ANN], "ann", deny("*"), False),
        (SCRAM, [password("bob")], "root", password("bob", None), False),
        (OAUTH, ANN, "root", NO_ANN, False),
        (OAUTH, ANN, "ann", NO_ANN, True),
        (OAUTH, [allow("eve")], "eve", deny("eve"), True),
    ],
)
def test_an_administrator_needs_a_login_and_the_right_to_alter_the_cluster(mechanisms, state, user, change, is_lockout):
    settings = Settings(
        sasl=(("PLAINTEXT", SaslSettings(mechanisms=mechanisms)),),
        authorizer=AuthorizerSettings(class_name="StandardAuthorizer", super_users=("User:root",)),
    )
    before = apply_all(image(), 9, state).image
    after = apply_all(before, 10, [change]).image
    assert Administrators(settings).lose_the_last(before, after, caller(user)) is is_lockout


# Names


def creations(name):
    return [
        AlterUserScramCredentials(upsertions=(replace(RITA, name=name),)),
        limiting("user", name, "producer_byte_rate", 5.0),
        CreateAcls(creations=(acl(name, AclPermission.DENY),)),
    ]


def stored(world):
    now = world.store.image
    return [len(now.credentials), len(now.acls), len(now.client_quotas)]


RITA = upsertion("rita", "a password", ScramMechanism.SHA_512, 4_096)


async def test_a_look_alike_gets_no_password_quota_or_acl(office):
    spaces = ["rita ", " rita", " ", "ri  ta", "rita\t", "ri\xa0ta"]
    invisible = ["rita\u200b", "\ufeffrita", "ri\u202eta", "rita\u3164", "rita\ufe0f"]
    for name in [*spaces, *invisible, "User:bob", "rit\u0430", "\uff52ita", "rene\u0301"]:
        for request in creations(name):
            assert await codes(office, request), (name, request)
    for request in creations("*")[:2]:
        assert await codes(office, request), request
    assert stored(office) == [0, 0, 0]


async def test_unusual_names_are_accepted(office):
    other_scripts = ["김하늘", "\u0440\u0438\u0442\u0430", "\u0e19\u0e49\u0e33"]
    for name in ["ann lee", "CN=ann,O=Two  Spaces", *other_scripts, "ren\xe9", "user:17"]:
        for request in creations(name):
            assert not await codes(office, request), (name, request)


async def test_a_stored_look_alike_can_be_restricted(office):
    name = "rita "
    await office.controller.submit(lambda _: Decision(commands=(password(name),), respond=bool))
    for request in [CreateAcls(creations=(deny(name).acl,)), limiting("user", name, "producer_byte_rate", 5.0)]:
        assert not await codes(office, request)
    assert stored(office) == [1, 1, 1]


async def test_a_stored_look_alike_can_be_removed(office):
    name = "rita "
    quota = commands.AlterClientQuotas(user=name, client_id=None, quotas={"producer_byte_rate": 5.0})
    await office.controller.submit(lambda _: Decision(commands=(password(name), deny(name), quota), respond=bool))
    assert stored(office) == [1, 1, 1]
    for request in [
        AlterUserScramCredentials(deletions=(ScramDeletion(name=name, mechanism=ScramMechanism.SHA_512),)),
        DeleteAcls(filters=(AclFilter(**asdict(deny(name).acl)),)),
        limiting("user", name, "producer_byte_rate", None),
    ]:
        assert not await codes(office, request)
    assert stored(office) == [0, 0, 0]
