"""Quota znodes get Kafka's names only when the feature level rises, because released nodes apply the same entries."""

import json
from urllib.parse import quote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.metadata.commands import AlterClientQuotas, InitializeCluster, SetFeatureLevel
from raftkafka.metadata.image import NO_NAME, QuotaEntity
from raftkafka.metadata.znodes.commands import ChangeZnodes
from raftkafka.metadata.znodes.formats import sanitized, unsanitized
from raftkafka.metadata.znodes.kafka_znodes import quotas_path
from raftkafka.model.zookeeper.acl import READ_ACL
from raftkafka.model.zookeeper.ops import Create
from tests.unit.metadata.soundness import check

SCRAM = {"SCRAM-SHA-256": "salt=x"}


@pytest.fixture
def cluster(new_cluster):
    made = new_cluster()
    made.apply(InitializeCluster(cluster_id="c", feature_level=1))
    return made


def write(cluster, path: str, configs: dict[str, str], **changes) -> None:
    data = json.dumps({"version": 1, "config": configs}).encode()
    cluster.apply(ChangeZnodes(operation=Create(**{"path": path, "data": data, "acl": READ_ACL, **changes})))


def configs(cluster, path: str) -> dict[str, str]:
    return json.loads(cluster.image.znodes.get(path).data)["config"]


def users(cluster) -> list[str]:
    return list(cluster.image.znodes.children("/config/users"))


def test_quotas_move_with_all_that_stands_beside_them(cluster):
    cluster.apply(AlterClientQuotas(user="a~b", client_id=None, quotas={"producer_byte_rate": 5.0}))
    cluster.apply(AlterClientQuotas(user="a~b", client_id="~", quotas={"producer_byte_rate": 6.0}))
    cluster.apply(AlterClientQuotas(user="plain", client_id=None, quotas={"producer_byte_rate": 7.0}))
    assert users(cluster) == ["a~b", "plain"], "as the released version names it"
    plain = cluster.image.znodes.get("/config/users/plain")
    write(cluster, "/config/users/a%7Eb", {**SCRAM, "consumer_byte_rate": "1"})
    write(cluster, "/config/users/c~d", SCRAM)
    write(cluster, "/config/users-of~old", SCRAM)
    cluster.apply(SetFeatureLevel(level=2, replaces=1))
    check(cluster.image)
    assert users(cluster) == ["a%7Eb", "c%7Ed", "plain"]
    assert configs(cluster, "/config/users/a%7Eb") == {**SCRAM, "producer_byte_rate": "5"}
    assert configs(cluster, "/config/users/a%7Eb/clients/%7E") == {"producer_byte_rate": "6"}
    assert configs(cluster, "/config/users/c%7Ed") == configs(cluster, "/config/users-of~old") == SCRAM
    assert cluster.image.znodes.get("/config/users/c%7Ed").acl == READ_ACL, "nobody else may read it now"
    assert cluster.image.znodes.get("/config/users/plain") is plain


def test_what_holds_no_configs_does_not_stop_the_cluster(cluster):
    cluster.apply(AlterClientQuotas(user=None, client_id="a~b", quotas={"producer_byte_rate": 5.0}))
    write(cluster, "/config/clients/a%7Eb", {}, data=b"{")
    write(cluster, "/config/clients/~", {}, data=None)
    cluster.apply(SetFeatureLevel(level=2, replaces=1))
    assert configs(cluster, "/config/clients/a%7Eb") == {"producer_byte_rate": "5"}
    assert cluster.image.znodes.get("/config/clients/%7E").data is None
    assert cluster.image.znodes.get("/config/clients/~") is None


@given(st.text(min_size=1, max_size=6) | st.sampled_from(["a~b", "%7E", "~%7E~", "%257E"]))
def test_below_the_level_names_are_those_of_the_first_release(name):
    if name.strip("."):
        assert quotas_path(QuotaEntity(name, NO_NAME), 1) == f"/config/users/{quote(name, safe='', errors='replace')}"
    assert "~" not in quotas_path(QuotaEntity(name, name), 2)
    assert unsanitized(sanitized(name)) == name
