"""What a commit sends, and what each answer of the coordinator means for the caller and for its membership."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.client import (
    ApiError,
    CommitFailedError,
    ErrorCode,
    OffsetAndMetadata,
    RebalanceInProgressError,
    RecordsLostError,
    TopicPartition,
)
from raftkafka.client.consumer.group import commits
from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.consumer.group.coordinator import LATER
from raftkafka.client.consumer.group.errors import FencedInstanceIdError
from raftkafka.client.consumer.group.member import Identity, Membership
from raftkafka.client.losses import Loss
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import TransactionalWriter
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.ids import NO_TOPIC_ID
from tests.unit.client.consumer.group.pending_commits import pending
from tests.unit.client.virtual_time import in_virtual_time

E = ErrorCode
T0, T1, U0 = TopicPartition("t", 0), TopicPartition("t", 1), TopicPartition("u", 0)
OFFSETS = {T0: OffsetAndMetadata(5, "note", 2), U0: OffsetAndMetadata(0)}
WRITER = TransactionalWriter("shop", 7, 4)


def response(*codes, offsets=(5, 0, -1), group_code=E.NONE):
    """It serves for commits and for fetches, with one code for each partition of `t`."""
    more = {"metadata": "note", "committed_leader_epoch": 2}
    rows = [
        SimpleNamespace(partition=at, error_code=code, committed_offset=offsets[at], **more)
        for at, code in enumerate(codes)
    ]
    topics = [SimpleNamespace(name="t", partitions=rows)]
    return SimpleNamespace(topics=topics, groups=[SimpleNamespace(error_code=group_code, topics=topics)])


class Member:
    """Its coordinator gives `responses` in turn, each after a second, and `meanwhile` runs before each."""

    def __init__(self, *responses, generation=0):
        self.responses, self.sent, self.meanwhile, self.outputs = list(responses), [], lambda: None, Outputs()
        settings = SimpleNamespace(group_id="g", group_instance_id="i")
        self.membership = Membership(coordinator=self, settings=settings, changed=lambda: None)
        self.membership.identity = Identity(generation, "m", "i")
        self.commits = Commits(coordinator=self, group_id="g", membership=self.membership, outputs=self.outputs)

    async def ask_until(self, request, code_of, *, timeout_s, later=LATER):
        while True:
            self.sent.append(request)
            await asyncio.sleep(1)
            self.meanwhile()
            if code_of(answer := self.responses.pop(0)) not in later:
                return answer

    async def commit(self, offsets=OFFSETS, **more):
        await self.commits.commit(
            pending(offsets, outputs=self.outputs, topic_ids={"t": b"t" * 16}), timeout_s=10, **more
        )


@pytest.mark.parametrize("writer", [None, WRITER])
@in_virtual_time
async def test_a_commit_names_the_member_and_the_ids_of_its_topics(writer):
    member = Member(response(E.NONE))
    member.commits.members_only = True
    await member.commit({}, writer=writer)
    await member.commit(writer=writer)
    (sent,) = member.sent
    assert type(sent) is (TxnOffsetCommit if writer else OffsetCommit)
    assert (sent.group_id, sent.generation_id, sent.member_id, sent.group_instance_id) == ("g", 0, "m", "i")
    rows = [
        (topic.name, topic.topic_id, each.committed_offset, each.committed_metadata, each.committed_leader_epoch)
        for topic in sent.topics
        for each in topic.partitions
    ]
    assert rows == [("t", b"t" * 16, 5, "note", 2), ("u", NO_TOPIC_ID, 0, "", -1)]
    if writer:
        assert (sent.transactional_id, sent.producer_id, sent.producer_epoch, sent.transaction_version) == (*WRITER, 2)


@in_virtual_time
async def test_a_commit_in_a_transaction_waits_for_the_previous_transaction():
    member = Member(response(E.CONCURRENT_TRANSACTIONS), response(E.NOT_COORDINATOR), response(E.NONE))
    await member.commit(writer=WRITER)
    assert len(member.sent) == 3


@pytest.mark.parametrize("writer", [None, WRITER])
@in_virtual_time
async def test_no_commit_is_sent_after_a_lost_output(writer):
    member = Member()
    member.outputs.fail(Loss(KeyError(), 1), sent_at=0)
    with pytest.raises(RecordsLostError):
        await member.commit(writer=writer)
    assert not member.sent


@in_virtual_time
async def test_a_retry_is_sent_before_the_next_commit():
    member = Member(response(E.NONE, E.NOT_COORDINATOR), response(E.NONE), response(E.NONE))
    await asyncio.gather(*[member.commit({T0: OffsetAndMetadata(each)}) for each in (1, 2)])
    assert [each.topics[0].partitions[0].committed_offset for each in member.sent] == [1, 1, 2]


@in_virtual_time
async def test_a_subscribed_consumer_without_a_generation_sends_no_commit():
    """An empty group would accept it."""
    member = Member(generation=-1)
    member.commits.members_only = True
    with pytest.raises(CommitFailedError) as raised:
        await member.commit()
    assert (raised.value.code, member.sent) == (E.UNKNOWN_MEMBER_ID, [])


@in_virtual_time
async def test_a_commit_times_out_while_the_readers_records_are_not_acknowledged():
    member = Member()
    member.outputs.flush_outside_transactions = asyncio.Event().wait
    with pytest.raises(ApiError) as raised:
        await member.commit()
    assert (raised.value.code, member.sent) == (E.REQUEST_TIMED_OUT, [])


@in_virtual_time
async def test_a_refusal_tells_whether_the_partitions_are_lost():
    """A refusal of an earlier generation must not disturb the current one."""
    for code, generation, meanwhile, kind, is_lost, rejoins in (
        (E.FENCED_INSTANCE_ID, 0, None, FencedInstanceIdError, True, False),
        (E.REBALANCE_IN_PROGRESS, 0, None, RebalanceInProgressError, False, True),
        (E.STALE_MEMBER_EPOCH, 0, None, RebalanceInProgressError, False, True),
        (E.REBALANCE_IN_PROGRESS, 0, "joins", RebalanceInProgressError, False, False),
        (E.REBALANCE_IN_PROGRESS, 0, "has joined", RebalanceInProgressError, False, False),
        (E.ILLEGAL_GENERATION, 0, "joins", RebalanceInProgressError, False, False),
        (E.UNKNOWN_MEMBER_ID, 0, "has joined", RebalanceInProgressError, False, False),
        (E.ILLEGAL_GENERATION, 0, None, CommitFailedError, True, True),
        (E.UNKNOWN_MEMBER_ID, 0, None, CommitFailedError, True, True),
        (E.UNKNOWN_MEMBER_ID, -1, "joins", CommitFailedError, False, False),
        (E.OFFSET_METADATA_TOO_LARGE, 0, "joins", ApiError, False, False),
    ):
        member = Member(response(E.NONE, E.NOT_COORDINATOR, code), generation=generation)
        membership = member.membership
        membership.joining = meanwhile == "joins"
        if meanwhile == "has joined":
            member.meanwhile = lambda it=membership: setattr(it, "identity", Identity(1, "m", "i"))
        with pytest.raises(ApiError) as raised:
            await member.commit()
        outcome = type(raised.value), raised.value.code, membership.lost, membership.rejoin_reason is not None
        assert outcome == (kind, code, is_lost, rejoins), (code, generation, meanwhile)
        assert ("only they may commit" in raised.value.message) == (generation < 0)
    assert raised.value.message == "not committed: t-1: NOT_COORDINATOR, t-2: OFFSET_METADATA_TOO_LARGE"


@in_virtual_time
async def test_committed_offsets_are_fetched_once_no_transaction_can_change_them():
    waits = response(E.NONE, E.UNSTABLE_OFFSET_COMMIT), response(group_code=E.COORDINATOR_LOAD_IN_PROGRESS)
    member, absent = Member(*waits, response(E.NONE, E.NONE, E.NONE)), TopicPartition("t", 2)
    assert await member.commits.committed([], timeout_s=10) == {}
    found = await member.commits.committed([T0, T1, absent, T0], timeout_s=10)
    assert found == {T0: OffsetAndMetadata(5, "note", 2), T1: OffsetAndMetadata(0, "note", 2), absent: None}
    assert [(each.require_stable, each.groups[0].topics[0].partitions) for each in member.sent] == [
        (True, (0, 1, 2))
    ] * 3


@in_virtual_time
async def test_a_lasting_refusal_of_one_partition_ends_the_fetch_at_once():
    member = Member(response(E.UNSTABLE_OFFSET_COMMIT, E.TOPIC_AUTHORIZATION_FAILED))
    with pytest.raises(ApiError, match="TOPIC_AUTHORIZATION_FAILED"):
        await member.commits.committed([T0, T1], timeout_s=10)


@pytest.mark.parametrize(("rows_max", "lets_run"), [(3, True), (4, False)])
@in_virtual_time
async def test_only_a_long_response_lets_the_loop_run_while_it_is_read(monkeypatch, rows_max, lets_run):
    monkeypatch.setattr(commits, "ROWS_MAX", rows_max)
    member, has_run = Member(response(E.NONE, E.NONE, E.NONE)), asyncio.Event()
    member.meanwhile = lambda: asyncio.get_running_loop().call_soon(has_run.set)
    await member.commits.committed([T0], timeout_s=10)
    assert has_run.is_set() == lets_run
