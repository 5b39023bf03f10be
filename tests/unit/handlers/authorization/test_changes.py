"""The errors of refused changes, which come in Apache Kafka's order, and what their responses hide."""

from dataclasses import replace

import pytest

from raftkafka.model.api import configs
from raftkafka.model.api.partitions import CreatePartitions, NewPartitions
from raftkafka.model.api.topics import (
    CreatedTopic,
    CreateTopics,
    CreateTopicsResponse,
    DeleteTopics,
    NewTopic,
    TopicToDelete,
)
from raftkafka.model.api.znodes import ChangeZnodes
from raftkafka.model.errors import ErrorCode as E
from tests.support.rights import grants
from tests.support.rights.api_table import CASES, FIRST, id_of
from tests.support.rights.checked import bare, checked
from tests.support.rights.grants import Right, exactly

NO_TOPIC, NO_CLUSTER = E.TOPIC_AUTHORIZATION_FAILED, E.CLUSTER_AUTHORIZATION_FAILED
NO_ID = bytes(16)


@pytest.mark.parametrize(
    ("kind", "row"), [(CreateTopics, NewTopic(name="twice")), (CreatePartitions, NewPartitions(name="twice", count=2))]
)
def test_a_repeated_topic_is_reported_before_a_missing_right(kind, row):
    found = checked(kind(topics=(row, replace(row, name="once"), row)), (), at_controller=True)
    repeated = (E.INVALID_REQUEST, "Duplicate topic name.")
    told = [(each.error_code, each.error_message) for each in found.response.topics]
    assert (told, found.passed) == ([repeated, (NO_TOPIC, "Topic authorization failed."), repeated], [])


def test_the_receiving_broker_checks_the_creation_of_an_internal_topic_which_it_does_not_forward():
    request, need = CreateTopics(topics=(NewTopic(name="__consumer_offsets"),)), "CREATE TOPIC * or CREATE CLUSTER"
    assert checked(request, grants.all_but([need], need)).errors == {NO_TOPIC}
    assert checked(request, exactly(need)).passed == [request]


def test_the_settings_of_a_new_topic_need_describe_configs():
    made = CreatedTopic(name="new", num_partitions=3, replication_factor=2, configs=())
    failed = CreatedTopic(name="other", error_code=E.TOPIC_ALREADY_EXISTS)
    hidden = CreatedTopic(
        name="new", num_partitions=-1, replication_factor=-1, configs=None, topic_config_error_code=NO_TOPIC
    )
    need = "DESCRIBE_CONFIGS TOPIC new"

    def told(rights):
        request = CreateTopics(topics=(NewTopic(name="new"), NewTopic(name="other")))
        return checked(request, rights, answer=CreateTopicsResponse(topics=(made, failed))).response.topics

    assert told(exactly(need)) == (made, failed)
    assert {told(each) for each in grants.insufficient([need], need)} == {(hidden, failed)}


def test_only_the_message_of_a_collision_with_a_hidden_topic_is_replaced():
    invalid = E.INVALID_TOPIC_EXCEPTION
    rows = (
        CreatedTopic(name=FIRST, error_code=invalid, error_message="a secret"),
        CreatedTopic(name=FIRST, error_code=E.TOPIC_ALREADY_EXISTS, error_message="exists"),
        CreatedTopic(name="no name", error_code=invalid, error_message="illegal"),
    )
    request, answer = CreateTopics(topics=()), CreateTopicsResponse(topics=rows)
    told = checked(request, (), at_controller=True, answer=answer).response.topics
    assert told == (replace(rows[0], error_message=f"Topic '{FIRST}' collides with an existing topic."), *rows[1:])


BY_NAME, BY_ID, ABSENT = TopicToDelete(name=FIRST), TopicToDelete(topic_id=id_of(FIRST)), TopicToDelete(name="absent")
SEES, DELETES = Right("DESCRIBE", "TOPIC", "*"), Right("DELETE", "TOPIC", "*")
BLIND = (DELETES, SEES._replace(is_denied=True))


@pytest.mark.parametrize(
    ("rows", "rights", "told"),
    [
        ([ABSENT], [], (NO_TOPIC, "absent", NO_ID)),
        ([ABSENT], [SEES], (E.UNKNOWN_TOPIC_OR_PARTITION, "absent", NO_ID)),
        ([ABSENT], [DELETES], None),
        ([BY_NAME], [SEES], (NO_TOPIC, FIRST, NO_ID)),
        ([BY_NAME], BLIND, (NO_TOPIC, FIRST, NO_ID)),
        ([BY_ID], BLIND, None),
        ([BY_ID], [], (NO_TOPIC, None, id_of(FIRST))),
        ([BY_ID], [SEES], (NO_TOPIC, FIRST, id_of(FIRST))),
        ([TopicToDelete(topic_id=id_of("unknown"))], [DELETES], (E.UNKNOWN_TOPIC_ID, None, id_of("unknown"))),
        ([BY_NAME, BY_NAME], [], (E.INVALID_REQUEST, FIRST, NO_ID)),
        ([TopicToDelete()], [DELETES], (E.INVALID_REQUEST, None, NO_ID)),
        # The right to the name must not delete the topic with that id.
        ([replace(BY_ID, name="mine")], [Right("ALL", "TOPIC", "mine")], (E.INVALID_REQUEST, "mine", id_of(FIRST))),
    ],
)
def test_a_deletion_tells_of_a_topic_only_if_the_client_may_describe_it(rows, rights, told):
    request = DeleteTopics(topics=tuple(rows))
    found = checked(request, rights, at_controller=True)
    assert found.passed == ([] if told else [request])
    assert [(each.error_code, each.name, each.topic_id) for each in found.response.topics] == [told] * len(rows) * bool(
        told
    )
    assert all(each.error_message for each in found.response.topics)


def test_disabled_deletion_is_reported_before_a_missing_right():
    found = checked(DeleteTopics(topics=(BY_NAME,)), (), at_controller=True, settings={"delete_topic_enable": False})
    [told] = found.response.topics
    assert (told.error_code, "delete.topic.enable" in told.error_message) == (E.TOPIC_DELETION_DISABLED, True)


SET = configs.AlterableConfig(name="retention.ms", value="1")
TOPIC = configs.AlterConfigsResource(resource_type=configs.ResourceType.TOPIC, resource_name=FIRST, configs=(SET,))
LOGGER = replace(TOPIC, resource_type=configs.ResourceType.BROKER_LOGGER)
INCREMENTAL, INVALID = configs.IncrementalAlterConfigs, E.INVALID_REQUEST


@pytest.mark.parametrize(
    ("kind", "rows", "code", "words"),
    [
        (INCREMENTAL, [TOPIC, replace(TOPIC, resource_name="other")], NO_TOPIC, "Topic authorization failed"),
        (INCREMENTAL, [LOGGER, TOPIC], NO_CLUSTER, "Cluster authorization failed"),
        (INCREMENTAL, [TOPIC, TOPIC], INVALID, "Each resource"),
        (INCREMENTAL, [replace(TOPIC, configs=(SET, SET))], INVALID, "Each config"),
        (
            INCREMENTAL,
            [replace(TOPIC, configs=(replace(SET, name="a"), replace(SET, value=None)))],
            INVALID,
            "no value",
        ),
        (
            INCREMENTAL,
            [replace(TOPIC, configs=(replace(SET, value=None, operation=configs.AlterOperation.DELETE),))],
            NO_TOPIC,
            "Topic authorization failed",
        ),
        (INCREMENTAL, [replace(TOPIC, resource_type=3)], INVALID, "no resource type 3"),
        (configs.AlterConfigs, [LOGGER], INVALID, "log levels"),
    ],
)
def test_the_fault_of_a_config_is_reported_before_a_missing_right(kind, rows, code, words):
    found = checked(kind(resources=tuple(rows)), ())
    told = found.response.resources[0]
    assert (told.resource_type, told.resource_name) == (rows[0].resource_type, FIRST)
    assert (told.error_code, words in told.error_message, found.passed) == (code, True, [])


def test_an_unknown_type_of_resource_needs_the_right_to_the_cluster():
    request = configs.DescribeConfigs(resources=(configs.DescribeConfigsResource(resource_type=3, resource_name="a"),))
    need = "DESCRIBE_CONFIGS CLUSTER"
    assert checked(request, grants.all_but([need], need)).passed == []
    assert checked(request, exactly(need)).passed == [request]


def test_as_in_kafka_some_refusals_on_the_cluster_repeat_every_row():
    def refused(api, **where):
        response = checked(CASES[api][-1].make(), (), **where).response
        assert (response.error_code, response.error_message) == (NO_CLUSTER, "Cluster authorization failed.")
        return response

    for api in ("ElectLeaders", "AlterPartitionReassignments"):
        [topic] = refused(api, at_controller=True).topics
        assert (topic.name, [(each.partition, each.error_code) for each in topic.partitions]) == (
            FIRST,
            [(0, NO_CLUSTER)],
        )
    [user] = refused("DescribeUserScramCredentials").results
    assert (user.user, user.error_code) == ("bob", NO_CLUSTER)


def test_the_controller_changes_znodes_for_a_user_with_alter_on_the_cluster():
    request, need = bare(ChangeZnodes), "ALTER CLUSTER"
    assert checked(request, exactly(need), at_controller=True).passed == [request]
    for rights in grants.insufficient([need], need):
        found = checked(request, rights, at_controller=True)
        assert (found.errors, found.passed) == ({NO_CLUSTER}, [])


def test_the_controller_takes_no_other_request_of_a_client():
    found = checked(CASES["DescribeQuorum"][0].make(), grants.EVERYTHING, at_controller=True)
    assert (found.errors, found.passed) == ({INVALID}, [])
