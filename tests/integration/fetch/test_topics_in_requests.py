"""Fetch sessions and Metadata with topics that are missing, deleted or created again."""

from __future__ import annotations

import time
import uuid

import pytest

from raftkafka.testing import BlockingCluster
from tests.support.protocol.kafka_link import Link

UNKNOWN_TOPIC, UNKNOWN_TOPIC_ID, INCONSISTENT_TOPIC_ID = 3, 100, 103
BY_NAME, BY_ID = range(7, 13), range(13, 18)


@pytest.fixture(scope="module")
def bootstrap():
    internal = {"offsets.topic.num.partitions": "5", "transaction.state.log.num.partitions": "3"}
    with BlockingCluster(properties=internal) as cluster:
        yield cluster.bootstrap


@pytest.fixture
def link(bootstrap):
    with Link(bootstrap) as made:
        yield made


@pytest.fixture
def name():
    return f"orders-{uuid.uuid4()}"


class Session:
    """Topics are names or ids, as the version needs them."""

    def __init__(self, link, version):
        self.link, self.version = link, version
        self.id = self.epoch = 0

    def ask(self, *topics, forget=(), partition=0, partition_max_bytes=1 << 20, **more):
        key = "topic_id" if self.version in BY_ID else "topic"
        row = {"partition": partition, "fetch_offset": 0, "partition_max_bytes": partition_max_bytes}
        answer = self.link.ask(
            "Fetch",
            self.version,
            session_id=self.id,
            session_epoch=self.epoch,
            topics=[{key: each, "partitions": [row]} for each in topics],
            forgotten_topics_data=[{key: each, "partitions": [0]} for each in forget],
            **{"max_wait_ms": 0, "min_bytes": 1, "max_bytes": 50 << 20, **more},
        )
        self.id, self.epoch = answer.session_id, self.epoch + 1
        return answer

    def fetch(self, *topics, **more):
        """By topic: the error code, and whether there are records."""
        answer = self.ask(*topics, **more)
        assert answer.error_code == 0
        return {
            each.topic_id if self.version in BY_ID else each.topic: (row.error_code, bool(row.records))
            for each in answer.responses
            for row in each.partitions
        }


@pytest.mark.parametrize("version", BY_NAME)
def test_a_session_follows_a_name_to_the_next_topic(link, name, version):
    link.create(name)
    session = Session(link, version)
    assert session.fetch(name) == {name: (0, False)}
    link.delete(name)
    assert session.fetch() == session.fetch() == {name: (UNKNOWN_TOPIC, False)}
    link.create(name)
    assert link.produce(name) == (0, 0)
    assert session.fetch() == {name: (0, True)}


@pytest.mark.parametrize("version", [7, 12])
@pytest.mark.parametrize("incremental", [False, True])
def test_a_session_keeps_a_name_that_does_not_exist_yet(link, name, version, incremental):
    session = Session(link, version)
    if incremental:
        link.create(f"{name}-other")
        session.fetch(f"{name}-other")
    assert session.fetch(name) == session.fetch() == {name: (UNKNOWN_TOPIC, False)}
    link.create(name)
    assert link.produce(name) == (0, 0)
    assert session.fetch() == {name: (0, True)}


@pytest.mark.parametrize("version", BY_ID)
def test_a_session_reports_a_deleted_id_until_the_client_replaces_it(link, name, version):
    old = link.create(name)
    session = Session(link, version)
    assert session.fetch(old) == {old: (0, False)}
    link.delete(name)
    assert session.fetch() == {old: (UNKNOWN_TOPIC, False)}
    new = link.create(name)
    assert link.produce(name) == (0, 0)
    assert session.fetch() == {old: (INCONSISTENT_TOPIC_ID, False)}
    assert Session(link, version).fetch(old) == {old: (UNKNOWN_TOPIC_ID, False)}
    assert session.fetch(new, forget=[old]) == {new: (0, True)}


@pytest.mark.parametrize("version", [12, 13])
def test_a_session_forgets_a_deleted_topic_and_ends_with_its_last_partition(link, name, version):
    ids = link.create(name), link.create(f"{name}-other")
    gone, other = ids if version in BY_ID else (name, f"{name}-other")
    session = Session(link, version)
    session.fetch(gone, other)
    link.delete(name)
    assert session.fetch(forget=[gone]) == {}
    assert session.id
    assert session.fetch(forget=[other]) == {}
    assert session.id == 0


def test_an_unknown_id_is_told_from_an_unknown_partition(link, name):
    known, unknown = link.create(name), uuid.uuid4()
    session = Session(link, 13)
    expected = {known: (UNKNOWN_TOPIC, False), unknown: (UNKNOWN_TOPIC_ID, False)}
    assert session.fetch(known, unknown, partition=1) == session.fetch() == expected


@pytest.mark.parametrize(("first", "then"), [(12, 13), (13, 12)])
def test_a_session_has_either_names_or_ids(link, name, first, then):
    topic_id = link.create(name)
    session = Session(link, first)
    session.fetch(topic_id if first in BY_ID else name)
    session.version = then
    assert session.ask().error_code == 106


@pytest.mark.parametrize("partition_max_bytes", [1 << 20, 10 << 20])
def test_a_fetch_waits_for_more_than_a_mebibyte(link, name, partition_max_bytes):
    link.create(name)
    for _ in range(3):
        link.produce(name, bytes(600_000))
    began = time.monotonic()
    found = Session(link, 11).fetch(name, min_bytes=5 << 20, max_wait_ms=300, partition_max_bytes=partition_max_bytes)
    assert found == {name: (0, True)}
    assert time.monotonic() - began >= 0.29


@pytest.mark.parametrize("sent_name", [None, "", "another"])
def test_metadata_finds_a_topic_by_its_id_whatever_the_name(link, name, sent_name):
    known, unknown = link.create(name), uuid.uuid4()
    rows = [{"topic_id": each, "name": sent_name} for each in (known, unknown, unknown)]
    found = link.ask("Metadata", 12, topics=rows, allow_auto_topic_creation=True).topics
    assert len(found) == 2
    assert {each.topic_id: (each.error_code, each.name) for each in found} == {
        known: (0, name),
        unknown: (UNKNOWN_TOPIC_ID, None),
    }


@pytest.mark.parametrize(("topic", "partitions"), [("__consumer_offsets", 5), ("__transaction_state", 3)])
def test_metadata_creates_an_internal_topic_with_its_own_settings(link, topic, partitions):
    def described(*, create):
        return link.ask("Metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=create).topics[0]

    assert described(create=False).error_code == UNKNOWN_TOPIC
    made = described(create=True)
    assert (made.error_code, made.is_internal, len(made.partitions)) == (0, True, partitions)
    rows = [{"resource_type": 2, "resource_name": topic, "configuration_keys": ["cleanup.policy"]}]
    assert link.ask("DescribeConfigs", 2, resources=rows).results[0].configs[0].value == "compact"


def test_a_session_does_not_read_a_forbidden_topic_that_appears_later(rk_cluster):
    rights = {"authorizer.class.name": "StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}
    with Link(rk_cluster(properties=rights).bootstrap) as link:
        link.create("orders")
        acl = {"resource_type": 2, "resource_name": "secret", "resource_pattern_type": 3, "host": "*"}
        acl |= {"principal": "User:ANONYMOUS", "operation": 3, "permission_type": 2}  # may not read
        assert link.ask("CreateAcls", 1, creations=[acl, acl | {"operation": 2, "permission_type": 3}]).results
        session = Session(link, 12)
        assert session.fetch("orders", "secret") == {"orders": (0, False), "secret": (29, False)}
        assert session.id
        link.create("secret")
        assert session.fetch() == {"secret": (29, False)}


@pytest.mark.parametrize("version", [12, 15])
def test_a_client_does_not_fetch_as_a_follower(link, version):
    claim = {"replica_id": 1} if version < 15 else {"replica_state": {"replica_id": 1, "replica_epoch": 1}}
    topic, session = uuid.uuid4() if version in BY_ID else "orders", Session(link, version)
    for _ in ("full", "incremental"):
        assert session.fetch(topic, **claim) == {topic: (29, False)}
