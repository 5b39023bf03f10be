"""What many clients or topics have in common is built and encoded once."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.broker.configs.view import ConfigView, TopicConfigs
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.metadata.command_codec import encode
from raftkafka.metadata.commands import AddAcl, RemoveAcl
from raftkafka.metadata.image import Image
from raftkafka.model.api.cluster import MetadataResponse, PartitionMetadata, TopicMetadata
from raftkafka.model.context import RequestContext
from raftkafka.model.encoding.kafka_types import FlexibleWriter, Writer
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType, PatternType
from raftkafka.model.shared import Shared
from raftkafka.settings.values import AuthorizerSettings, Settings
from raftkafka.wire.kafka.api import response_writer
from raftkafka.wire.kafka.cluster import METADATA

PARTITIONS = tuple(PartitionMetadata(partition=index, replica_nodes=(1, 2)) for index in range(20))
TOPICS = tuple(TopicMetadata(name=name, partitions=PARTITIONS) for name in ("a1", "a2", "b1"))
ASKED = {"topics": None, "include_topic_authorized_operations": False, "include_cluster_authorized_operations": False}


@pytest.mark.parametrize("version", [1, 12])
def test_the_topics_of_metadata_are_encoded_once_per_version(version, monkeypatch):
    def encoded(topics, version):
        response = MetadataResponse(brokers=(), cluster_id="c", controller_id=1, topics=topics)
        out = FlexibleWriter() if METADATA.is_flexible(version) else Writer()
        response_writer(METADATA, version)(out, METADATA.answers(ASKED, response, None, version))
        return out.done()

    shared = Shared([replace(each, partitions=Shared(PARTITIONS)) for each in TOPICS])
    assert encoded(shared, 7) == encoded(TOPICS, 7)
    expected = encoded(TOPICS, version)
    assert encoded(shared, version) == expected
    written, int32 = [], Writer.int32
    monkeypatch.setattr(Writer, "int32", lambda *given: written.append(given) or int32(*given))
    assert encoded(shared, version) == expected
    assert encoded(tuple(shared), version) == expected
    assert len(written) < len(PARTITIONS)


def test_callers_with_equal_rights_share_their_topics_until_the_rights_change():
    store = MetadataStore()
    authorizer = Authorizer(settings=AuthorizerSettings(), store=store, now=lambda: 0.0)
    acls = [
        AclBinding(
            resource_type=AclResourceType.TOPIC,
            resource_name=prefix,
            pattern_type=PatternType.PREFIXED,
            principal=f"User:{user}",
            operation=AclOperation.READ,
        )
        for user, prefix in (("ann", "a"), ("al", "a"), ("bo", "b"))
    ]
    store.apply(1, encode([AddAcl(acl=each) for each in acls]))

    def visible(user):
        context = RequestContext(listener="L", client_address="192.0.2.1", client_host="192.0.2.1", principal=user)
        return authorizer.visible_topics(context, TOPICS)

    assert (visible("ann"), visible("bo"), visible("nobody")) == (TOPICS[:2], TOPICS[2:], ())
    assert visible("al") is visible("ann")
    store.apply(2, encode([RemoveAcl(acl=acls[0])]))
    assert (visible("ann"), visible("al")) == ((), TOPICS[:2])


def test_topics_share_the_configs_that_they_do_not_override():
    configs = TopicConfigs(ConfigView(settings=Settings(), image=Image.empty()))
    plain, own = configs.of({}), configs.of({"retention.ms": "5"})
    assert configs.of({}) is plain
    assert [(each.name, each.value) for each, other in zip(own, plain, strict=True) if each is not other] == [
        ("retention.ms", "5")
    ]
    assert [each.name for each in configs.of({}, ("retention.ms", "unknown"))] == ["retention.ms"]
