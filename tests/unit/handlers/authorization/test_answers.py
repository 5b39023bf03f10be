"""What a response shows of the topics, groups and transactions that the client has not named, or may not use."""

from dataclasses import replace

import pytest

from raftkafka.model.api import committed_offsets as offsets
from raftkafka.model.api import groups, transactions
from raftkafka.model.api.cluster import Metadata, MetadataResponse, TopicMetadata
from raftkafka.model.api.group_members import SyncGroup
from raftkafka.model.api.log_dirs import DescribeLogDirs
from raftkafka.model.api.problems import DescribeProblems
from raftkafka.model.api.producers import DescribeProducers, InitProducerId, ProducersPartition
from raftkafka.model.api.tiers import DescribeTiers, DescribeTiersResponse, TieredPartition, TierProblem
from raftkafka.model.errors import ErrorCode as E
from tests.support.rights import grants
from tests.support.rights.api_table import CASES, FIRST, SECOND, commit_row, id_of
from tests.support.rights.checked import bare, checked
from tests.support.rights.grants import Right, exactly

NO_TOPIC, NO_GROUP = E.TOPIC_AUTHORIZATION_FAILED, E.GROUP_AUTHORIZATION_FAILED
NAMES = (FIRST, SECOND)


def for_each(kind, field, **fields):
    return tuple(bare(kind, **{field: name}, **fields) for name in NAMES)


def codes(topics):
    return [(each.name, *[row.error_code for row in each.partitions]) for each in topics]


FETCHED = offsets.OffsetFetchGroupResponse(
    group_id="billing", topics=for_each(offsets.OffsetFetchTopicResponse, "name")
)
LISTS = {
    "topics": (Metadata(topics=None), bare(MetadataResponse, topics=for_each(TopicMetadata, "name")), "TOPIC", ()),
    "groups": (
        groups.ListGroups(),
        groups.ListGroupsResponse(groups=for_each(groups.ListedGroup, "group_id")),
        "GROUP",
        (),
    ),
    "transactions": (
        transactions.ListTransactions(),
        transactions.ListTransactionsResponse(
            transactions=for_each(transactions.ListedTransaction, "transactional_id")
        ),
        "TRANSACTIONAL_ID",
        (),
    ),
    "the topics of a transaction": (
        transactions.DescribeTransactions(transactional_ids=("copier",)),
        transactions.DescribeTransactionsResponse(
            transactions=(
                transactions.DescribedTransaction(
                    transactional_id="copier", topics=for_each(transactions.TxnTopic, "name")
                ),
            )
        ),
        "TOPIC",
        ("DESCRIBE TRANSACTIONAL_ID copier",),
    ),
    "offsets": (
        offsets.OffsetFetch(groups=(offsets.OffsetFetchGroup(group_id="billing", topics=None),)),
        offsets.OffsetFetchResponse(groups=(FETCHED,)),
        "TOPIC",
        ("DESCRIBE GROUP billing",),
    ),
}
"""The request, the handler's response with both names, their type, and what the request itself needs."""


@pytest.mark.parametrize("what", LISTS)
def test_a_list_leaves_out_what_the_client_may_not_describe_without_an_error(what):
    request, response, kind, others = LISTS[what]
    need = f"DESCRIBE {kind} {FIRST}" + " or DESCRIBE CLUSTER" * (what == "groups")
    needs = [*others, f"DESCRIBE {kind} {SECOND}", need]
    for rights in grants.sufficient(needs):
        assert checked(request, rights, answer=response).response == response
    for rights in grants.insufficient(needs, need):
        found = checked(request, rights, answer=response)
        text = repr(found.response)
        assert (FIRST in text, SECOND in text, found.errors, found.audited) == (False, True, set(), []), rights


def test_named_topics_are_described_once_and_in_their_order():
    request = Metadata(topics=(SECOND, FIRST, "absent", SECOND), allow_auto_topic_creation=True)
    found = checked(request, exactly(f"DESCRIBE TOPIC {FIRST}"))
    told = [(each.name, each.error_code) for each in found.response.topics]
    assert told == [(SECOND, NO_TOPIC), (FIRST, E.NONE), ("absent", NO_TOPIC)]
    assert {right.operation for right, _ in found.audited} == {"DESCRIBE"}


def test_refused_offsets_follow_those_of_their_own_group():
    def asked(group, *names):
        rows = [offsets.OffsetFetchTopic(name=each, partitions=(0,)) for each in names]
        return offsets.OffsetFetchGroup(group_id=group, topics=tuple(rows))

    def answer(request):
        told = [
            offsets.OffsetFetchGroupResponse(
                group_id=group.group_id,
                topics=tuple(offsets.OffsetFetchTopicResponse(name=each.name, partitions=()) for each in group.topics),
            )
            for group in request.groups
        ]
        return offsets.OffsetFetchResponse(groups=tuple(told))

    rights = exactly("DESCRIBE GROUP a", "DESCRIBE GROUP b", f"DESCRIBE TOPIC {SECOND}")
    request = offsets.OffsetFetch(groups=(asked("hidden", FIRST), asked("a", SECOND), asked("b", FIRST, SECOND)))
    told = checked(request, rights, answer=answer).response.groups
    assert [(each.error_code, codes(each.topics)) for each in told] == [
        (NO_GROUP, []),
        (E.NONE, [(SECOND,)]),
        (E.NONE, [(SECOND,), (FIRST, NO_TOPIC)]),
    ]


def test_offsets_that_are_not_deleted_follow_the_others_unless_the_group_has_an_error():
    request, rights = CASES["OffsetDelete"][0].make(*NAMES), exactly("DELETE GROUP billing", f"READ TOPIC {SECOND}")
    deleted = offsets.OffsetDeleteResponse(topics=(bare(offsets.OffsetDeleteTopicResponse, name=SECOND),))
    assert codes(checked(request, rights, answer=deleted).response.topics) == [(SECOND,), (FIRST, NO_TOPIC)]
    failed = offsets.OffsetDeleteResponse(error_code=E.NOT_COORDINATOR)
    assert checked(request, rights, answer=failed).response == failed


@pytest.mark.parametrize(
    ("name", "topic_id", "errors"),
    [("", id_of("unknown"), {E.UNKNOWN_TOPIC_ID}), ("", bytes(16), {NO_TOPIC}), (FIRST, id_of(FIRST), set())],
)
def test_a_commit_by_id_is_judged_by_the_name_that_this_node_has_for_it(name, topic_id, errors):
    request = offsets.OffsetCommit(group_id="billing", topics=(replace(commit_row(name), topic_id=topic_id),))
    found = checked(request, exactly("READ GROUP billing", f"READ TOPIC {FIRST}"))
    assert (found.errors, found.passed) == (errors, [] if errors else [request])


def test_the_transactional_id_is_checked_before_the_group_and_both_before_the_topics():
    for api in ("TxnOffsetCommit", "AddOffsetsToTxn", "AddPartitionsToTxn"):
        found = checked(CASES[api][0].make(FIRST), ())
        assert found.errors == {E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED}
        assert [right.kind for right, _ in found.audited] == ["TRANSACTIONAL_ID"]


def test_partitions_that_are_not_added_tell_whether_they_exist_only_to_a_writer():
    rows = [transactions.TxnTopic(name=each, partitions=(0, 1)) for each in NAMES]
    request = replace(CASES["AddPartitionsToTxn"][0].make(), topics=tuple(rows))
    found = checked(request, exactly("WRITE TRANSACTIONAL_ID copier", f"WRITE TOPIC {SECOND}"))
    skipped = (SECOND, E.OPERATION_NOT_ATTEMPTED, E.UNKNOWN_TOPIC_OR_PARTITION)
    assert codes(found.response.topics) == [(FIRST, NO_TOPIC, NO_TOPIC), skipped]


@pytest.mark.parametrize("topic", ["__consumer_offsets", "__transaction_state"])
def test_an_internal_topic_in_a_transaction_is_refused_and_audited_whatever_the_rights(topic):
    found = checked(CASES["AddPartitionsToTxn"][0].make(topic), grants.EVERYTHING)
    assert (found.errors, found.passed) == ({NO_TOPIC}, [])
    assert found.audited == [(Right("WRITE", "TOPIC", topic), "ADD_PARTITIONS_TO_TXN")]


def test_a_coordinator_of_an_unknown_kind_is_left_to_the_handler():
    request = groups.FindCoordinator(key_type=2, coordinator_keys=(FIRST,))
    assert checked(request, ()).passed == [request]


@pytest.mark.parametrize(("version", "code"), [(4, NO_GROUP), (5, E.INCONSISTENT_GROUP_PROTOCOL)])
def test_a_missing_protocol_is_reported_before_a_missing_right(version, code):
    found = checked(SyncGroup(group_id="billing", generation_id=1, member_id="m"), (), kafka_version=version)
    assert (found.errors, found.passed) == ({code}, [])


def test_the_right_to_write_to_one_topic_gives_a_producer_id_but_no_transactional_one():
    rights = exactly("WRITE TOPIC any", "IDEMPOTENT_WRITE CLUSTER")
    assert checked(InitProducerId(), rights[:1]).errors == set()
    assert checked(InitProducerId(transactional_id=""), rights).errors == {E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED}


def test_producers_of_an_unknown_id_get_the_code_of_an_unknown_name():
    request = DescribeProducers(partitions=(ProducersPartition(topic_id=id_of("unknown"), partition=0),))
    found = checked(request, grants.EVERYTHING)
    assert (found.errors, found.passed) == ({E.UNKNOWN_TOPIC_OR_PARTITION}, [])


def test_a_consumer_learns_only_of_the_failed_reads_of_its_topics():
    work = [("read", FIRST), ("read", SECOND), ("upload", FIRST)]
    problems = tuple(bare(TierProblem, work=kind, topic=topic) for kind, topic in work)
    whole = DescribeTiersResponse(partitions=(bare(TieredPartition, topic=FIRST),), problems=problems)
    request = DescribeTiers(topics=(FIRST,))
    assert checked(request, exactly("DESCRIBE CLUSTER"), answer=whole).response == whole
    told = checked(request, exactly("READ TOPIC *"), answer=whole).response
    assert told == DescribeTiersResponse(problems=problems[:1])


def test_the_names_in_problems_need_alter_on_the_cluster():
    request, needs = DescribeProblems(with_names=True), ["DESCRIBE CLUSTER", "ALTER CLUSTER"]
    assert checked(request, exactly(*needs)).passed == [request]
    for rights in grants.insufficient(needs, "ALTER CLUSTER"):
        found = checked(request, rights)
        assert (found.passed, found.audited) == ([DescribeProblems(with_names=False)], [])


@pytest.mark.parametrize(
    ("topics", "version", "is_audited"),
    [((FIRST,), -1, False), ((FIRST,), 0, True), (NAMES, -1, True), ((), -1, True), (None, -1, True)],
)
def test_only_a_native_request_for_the_sizes_of_visible_topics_is_refused_without_an_audit(topics, version, is_audited):
    found = checked(DescribeLogDirs(topics=topics), exactly(f"DESCRIBE TOPIC {FIRST}"), kafka_version=version)
    assert (found.errors, found.passed) == ({E.CLUSTER_AUTHORIZATION_FAILED}, [])
    assert found.audited == [(Right("DESCRIBE", "CLUSTER"), "DESCRIBE_LOG_DIRS")] * is_audited


def test_the_sizes_of_visible_topics_need_describe_on_the_cluster():
    request = DescribeLogDirs(topics=(FIRST,))
    assert checked(request, exactly(f"DESCRIBE TOPIC {FIRST}", "DESCRIBE CLUSTER")).passed == [request]
