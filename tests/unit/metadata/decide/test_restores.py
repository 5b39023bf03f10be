"""A restore overwrites nothing, and opens its topics together or not at all."""

from dataclasses import replace

import pytest

from raftkafka.metadata import commands
from raftkafka.metadata.decide import restored_configs, restores
from raftkafka.metadata.image import ALL_BROKERS
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.api.backup_steps import FilledLog
from raftkafka.model.backup import RestoreState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.settings.values import LogSettings, ObjectStoreSettings, Settings
from tests.unit.metadata.link_commands import ACLS
from tests.unit.metadata.restoring import new_cluster, set_restore

SETTINGS = Settings()
DONE = set_restore(state=RestoreState.DONE)


def refusal(cluster, **fields):
    try:
        restores.check(cluster.image, RestoreBackup(**{"restore_id": "id", **fields}))
    except ApiError as error:
        return error.code
    return None


def filled(cluster):
    return {
        key: FilledLog(end=7 + key.partition, leader_epoch=state.leader_epoch, is_done=True)
        for key, state in cluster.image.partitions()
    }


def test_internal_and_half_restored_topics_are_not_restorable():
    cluster = new_cluster("marked")
    for name in ("a", "b", OFFSETS_TOPIC):
        cluster.create(name, (1,))
    found = {name: [each.name for each in restores.restorable(cluster.image, name)] for name in ("", "b", "marked")}
    assert found == {"": ["a", "b"], "b": ["b"], "marked": []}


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({}, ErrorCode.TOPIC_ALREADY_EXISTS),
        ({"topic": "t"}, ErrorCode.TOPIC_ALREADY_EXISTS),
        ({"topic": "other", "new_name": "t"}, ErrorCode.TOPIC_ALREADY_EXISTS),
        ({"topic": "t", "new_name": "other"}, None),
        ({"topic": "t", "new_name": OFFSETS_TOPIC}, ErrorCode.INVALID_TOPIC_EXCEPTION),
        ({"topic": "t", "new_name": "a/b"}, ErrorCode.INVALID_TOPIC_EXCEPTION),
        ({"new_name": "other"}, ErrorCode.INVALID_REQUEST),
        ({"topic": "other", "restore_id": ""}, ErrorCode.INVALID_REQUEST),
    ],
)
def test_a_restore_needs_free_and_legal_names(fields, code):
    cluster = new_cluster()
    cluster.create("t", (1,))
    assert refusal(cluster, **fields) is code


def test_a_restore_needs_no_other_restore():
    assert refusal(new_cluster()) is None
    assert refusal(new_cluster("marked"), topic="t") is ErrorCode.POLICY_VIOLATION


def test_a_tiered_topic_stays_tiered_only_with_a_store():
    image, saved = (
        new_cluster().image,
        {"remote.storage.enable": "true", "local.retention.ms": "1", "retention.ms": "9"},
    )
    with_store = replace(SETTINGS, object_store=ObjectStoreSettings(url="file:///objects"))
    assert restored_configs.configs_for(image, with_store, "t", saved) == saved
    assert restored_configs.configs_for(image, SETTINGS, "t", saved) == {"retention.ms": "9"}


def test_topics_keep_a_retention_that_they_had_from_the_settings():
    image, forever = new_cluster().image, replace(SETTINGS, log=LogSettings(retention_ms=-1))
    saved = restored_configs.with_defaults(image, forever)
    assert restored_configs.inherited(image, SETTINGS, saved, is_whole_cluster=True) == {"retention.ms": "-1"}
    assert restored_configs.inherited(image, forever, saved, is_whole_cluster=True) == {}
    assert list(restores.add_missing(image, saved)) == []


@pytest.mark.parametrize(
    ("theirs", "ours", "wanted"),
    [
        ({"retention_ms": 1}, {"retention_ms": 2}, {}),
        ({"retention_ms": 1}, {"retention_ms": -1}, {}),
        ({"retention_ms": 2}, {"retention_ms": 1}, {"retention.ms": "2"}),
        ({"retention_bytes": 1}, {"retention_bytes": -1}, {}),
        ({"retention_bytes": -1}, {"retention_bytes": 1}, {"retention.bytes": "-1"}),
    ],
)
def test_only_a_longer_retention_is_inherited(theirs, ours, wanted):
    image, settings = new_cluster().image, replace(SETTINGS, log=LogSettings(**ours))
    saved = restored_configs.with_defaults(image, replace(SETTINGS, log=LogSettings(**theirs)))
    assert restored_configs.inherited(image, settings, saved, is_whole_cluster=False) == wanted


def test_only_missing_rights_and_configs_are_added():
    def add(cluster, number, keys):
        cluster.apply(
            *[commands.AddAcl(acl=each) for each in ACLS[:keys]],
            *[commands.SetIpRate(address=each, rate=number) for each in ("10.0.0.1", "10.0.0.2")[:keys]],
            commands.AlterClientQuotas(user="a", client_id=None, quotas=dict.fromkeys(quotas[:keys], float(number))),
            commands.AlterGroupConfigs(group_id="g", configs=dict.fromkeys(of_group[:keys], str(number))),
            commands.AlterBrokerConfigs(node_id=ALL_BROKERS, configs=dict.fromkeys(shared[:keys], str(number))),
        )

    quotas = ["producer_byte_rate", "consumer_byte_rate"]
    of_group = ["consumer.session.timeout.ms", "share.session.timeout.ms"]
    shared = ["log.retention.ms", "log.retention.bytes"]
    lost, new, wanted = new_cluster(), new_cluster(), new_cluster()
    for cluster, number, keys in ((lost, 50_000, 2), (new, 46_000, 1), (wanted, 50_000, 2), (wanted, 46_000, 1)):
        add(cluster, number, keys)
    new.apply(*restores.add_missing(new.image, lost.image))
    for name in ("acls", "ip_rates", "client_quotas", "group_configs", "broker_configs"):
        assert getattr(new.image, name) == getattr(wanted.image, name)
    assert list(restores.add_missing(new.image, lost.image)) == []


def test_topics_open_together_and_new_producers_get_unused_ids():
    cluster = new_cluster("a", "b")
    saved = replace(new_cluster().image, next_producer_id=5_000)
    cluster.apply(*restores.open_topics(cluster.image, saved, filled(cluster)), DONE)
    for topic in cluster.image.topics.values():
        assert (topic.is_mirrored, topic.mirror.end_offsets) == (False, (7, 8))
        assert cluster.image.next_producer_id >= topic.mirror.foreign_ids_below >= 5_000


def test_no_topic_opens_without_a_report_of_each_current_leader():
    cluster = new_cluster("a", "b")
    logs = filled(cluster)
    assert not restores.open_topics(cluster.image, cluster.image, dict(list(logs.items())[:-1]))
    assert restores.open_topics(cluster.image, cluster.image, logs)
    cluster.change("b", leader=2)
    assert not restores.open_topics(cluster.image, cluster.image, logs)


def test_cancelling_deletes_only_the_marked_topics_and_may_be_repeated():
    cluster = new_cluster("marked")
    cluster.create("own", (1,))
    cluster.apply(*restores.cancel(cluster.image, "first"))
    restore = cluster.image.backup.restore
    assert (list(cluster.image.topic_ids), restore.state, restore.sealed_source) == (
        ["own"],
        RestoreState.CANCELLED,
        b"",
    )
    assert restores.cancel(cluster.image, "first") == []


def test_another_restore_or_a_finished_one_cannot_be_cancelled():
    finished = new_cluster()
    finished.apply(set_restore(), DONE)
    for cluster, restore_id in ((new_cluster(), "first"), (new_cluster("marked"), "other"), (finished, "first")):
        with pytest.raises(ApiError) as raised:
            restores.cancel(cluster.image, restore_id)
        assert raised.value.code is ErrorCode.RESOURCE_NOT_FOUND


def test_a_mutation_rate_is_restored():
    lost, new = new_cluster(), new_cluster()
    lost.apply(commands.AlterClientQuotas(user="a", client_id=None, quotas={"controller_mutation_rate": 0.5}))
    new.apply(*restores.add_missing(new.image, lost.image))
    assert new.image.client_quotas == lost.image.client_quotas != {}
