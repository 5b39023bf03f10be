"""Decisions run in order, waiting ones share one proposal, and each response reports the true outcome."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.broker.controller import queue as controller_queue
from raftkafka.metadata import apply, size_limit, snapshot
from raftkafka.metadata.command_codec import decode
from raftkafka.metadata.commands import (
    AlterClientQuotas,
    CreateTopic,
    DeleteTopic,
    FenceBroker,
    InitializeCluster,
    LeaveOffice,
)
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.deletions import deletion_of
from raftkafka.model.api.broker_lifecycle import BrokerHeartbeatResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED
from raftkafka.model.ids import NodeId, TopicId
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError


@pytest.fixture
async def leading(world):
    world.start_brokers(1)
    world.consensus.leader_id = NodeId(1)
    return world


def create(number: int, partitions: int = 1):
    """A decision to create topic `t<number>`; the response says whether the image had the topic at that time."""
    name = f"t{number}"
    command = CreateTopic(
        name=name,
        topic_id=TopicId(number.to_bytes(16, "big")),
        partitions=((NodeId(1),),) * partitions,
        configs={},
    )

    def decide(image):
        if name in image.topic_ids:
            raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS)
        return Decision(
            commands=(command,), respond=lambda after: BrokerHeartbeatResponse(is_fenced=name not in after.topic_ids)
        )

    return decide


def deciding(*commands, respond=lambda _: BrokerHeartbeatResponse()):
    return lambda _: Decision(commands=commands, respond=respond)


def broken(*_):
    raise ZeroDivisionError


async def submit(world, *decisions):
    return await asyncio.gather(*[world.queue.submit(each) for each in decisions], return_exceptions=True)


async def test_requests_that_wait_together_are_one_entry(leading):
    answers = await submit(leading, *[create(number) for number in range(1, 21)])
    assert [answer.is_fenced for answer in answers] == [False] * 20
    (entry,) = leading.consensus.proposed
    assert len(decode(entry)) == 20


async def test_a_request_succeeds_although_the_next_one_of_its_entry_undoes_it(leading):
    def delete(image):
        [topic_id] = image.topics
        return Decision(commands=(DeleteTopic(topic_id=topic_id),), respond=lambda after: len(after.topics))

    created, topics_left = await submit(leading, create(1), delete)
    assert (created.is_fenced, topics_left) == (False, 0)
    assert len(leading.consensus.proposed) == 1


async def test_what_comes_during_a_commit_is_the_next_entry(leading):
    leading.consensus.gate.clear()
    first = asyncio.ensure_future(submit(leading, create(1)))
    await asyncio.sleep(0.01)
    rest = asyncio.ensure_future(submit(leading, create(2), create(3)))
    await asyncio.sleep(0.01)
    leading.consensus.gate.set()
    await first
    await rest
    assert [len(decode(entry)) for entry in leading.consensus.proposed] == [1, 2]


async def test_a_decision_sees_what_was_decided_before_it_in_the_same_entry(leading):
    first, second = await submit(leading, create(1), create(1))
    assert first.is_fenced is False
    assert second.code is ErrorCode.TOPIC_ALREADY_EXISTS
    assert len(decode(leading.consensus.proposed[0])) == 1


async def test_a_fence_is_applied_on_trial_only_if_a_request_follows(leading, monkeypatch):
    """Fencing a broker changes thousands of partitions: compute that only once unless a later decision needs it."""
    worked_out = []
    real = controller_queue.apply_all

    def counted(image, index, commands):
        worked_out.append(len(commands))
        return real(image, index, commands)

    monkeypatch.setattr(controller_queue, "apply_all", counted)
    fence = deciding(FenceBroker(node_id=NodeId(7), epoch=1))
    await submit(leading, fence)
    assert worked_out == []
    await submit(leading, fence, create(2), create(2), create(3))
    assert worked_out == [1, 1, 1]


async def test_a_refusal_alone_proposes_nothing(leading):
    await submit(leading, create(1))
    (refused,) = await submit(leading, create(1))
    assert refused.code is ErrorCode.TOPIC_ALREADY_EXISTS
    assert len(leading.consensus.proposed) == 1


@pytest.mark.parametrize(
    ("failure", "code"),
    [(NotLeaderError("no"), ErrorCode.NOT_CONTROLLER), (OutcomeUnknownError("?"), ErrorCode.REQUEST_TIMED_OUT)],
)
async def test_a_failed_proposal_says_whether_anything_may_have_happened(leading, failure, code):
    leading.consensus.failures = [failure]
    answers = await submit(leading, create(1), create(2))
    assert [answer.code for answer in answers] == [code, code]
    (later,) = await submit(leading, create(3))
    assert later.is_fenced is False


async def test_half_a_request_is_unknown_and_not_undone(leading):
    """The request spans several entries: if leadership is lost after the first, it is partly applied (I18)."""
    real = leading.consensus.propose

    async def propose(command, *, timeout_s):
        if leading.consensus.proposed:
            raise NotLeaderError("lost it")
        return await real(command, timeout_s=timeout_s)

    leading.consensus.propose = propose
    many = Decision(
        commands=tuple(InitializeCluster(cluster_id="cluster", feature_level=1) for _ in range(5_000)),
        respond=lambda after: BrokerHeartbeatResponse(),
    )
    (answer,) = await submit(leading, lambda image: many)
    assert answer.code is ErrorCode.REQUEST_TIMED_OUT


async def test_resigning_answers_what_was_not_proposed(leading):
    leading.consensus.gate.clear()
    first = asyncio.ensure_future(submit(leading, create(1)))
    await asyncio.sleep(0.01)
    second = asyncio.ensure_future(submit(leading, create(2)))
    await asyncio.sleep(0.01)
    leading.queue.fail_all(ApiError(ErrorCode.NOT_CONTROLLER))
    assert [error.code for error in await second] == [ErrorCode.NOT_CONTROLLER]
    leading.consensus.gate.set()
    assert (await first)[0].is_fenced is False


FINE = AlterClientQuotas(user="u", client_id=None, quotas={"producer_byte_rate": 1.0})
FAULTS = {
    "decide": broken,
    "apply": deciding(FINE, LeaveOffice(epoch=1)),
    "respond": deciding(FINE, respond=broken),
    "respond without commands": deciding(respond=broken),
}
UNSTORABLE = {
    "64 bits": FenceBroker(node_id=1, epoch=1 << 63),
    "more bits": FenceBroker(node_id=1, epoch=-(1 << 70)),
    "long text": replace(FINE, user="x" * 32_768),
    "surrogate": replace(FINE, user="\ud800"),
    "short id": DeleteTopic(topic_id=b"short"),
    "large": replace(FINE, quotas={f"{each:30000}": None for each in range(40)}),
}


@pytest.mark.parametrize("name", [*FAULTS, *UNSTORABLE])
async def test_a_faulty_decision_fails_alone_and_changes_nothing(leading, monkeypatch, name):
    faults = []
    asyncio.get_running_loop().set_exception_handler(lambda loop, context: faults.append(context))
    monkeypatch.setitem(apply._APPLIERS, LeaveOffice, broken)
    faulty = FAULTS.get(name) or deciding(FINE, UNSTORABLE[name])

    before, failed, after, last = await submit(leading, create(1), faulty, create(2), faulty)
    assert failed.code is last.code is (ErrorCode.UNKNOWN_SERVER_ERROR if name in FAULTS else ErrorCode.INVALID_REQUEST)
    assert (before.is_fenced, after.is_fenced, len(faults)) == (False, False, 2)
    assert [type(each) for entry in leading.consensus.proposed for each in decode(entry)] == [CreateTopic] * 2


async def test_the_metadata_stops_growing_before_it_outgrows_a_snapshot(leading, monkeypatch):
    limit = len(snapshot.encode(leading.store.image)) + 2_000
    monkeypatch.setattr(size_limit, "IMAGE_BYTES_MAX", limit)
    answers = await submit(leading, *[create(number) for number in range(1, 100)])
    assert answers[-1].code is ErrorCode.POLICY_VIOLATION
    assert abs(len(snapshot.encode(leading.store.image)) - limit) < 100

    await submit(leading, deciding(*[DeleteTopic(topic_id=each) for each in leading.store.image.topics]))
    assert (await submit(leading, create(100)))[0].is_fenced is False


async def test_a_topic_with_a_schedule_is_deleted_from_full_metadata(leading, monkeypatch):
    later = CreateTopic(name="later", topic_id=b"s" * 16, partitions=((1,),), configs={TARGET_CONFIG: "t1"})
    await submit(leading, create(1), deciding(later))
    monkeypatch.setattr(size_limit, "IMAGE_BYTES_MAX", 0)
    image = leading.store.image
    await leading.queue.submit(deciding(*deletion_of(image, [image.topic_by_name("t1")])))
    assert leading.store.image.topic_ids.keys() == {"later"}


async def test_the_queue_is_bounded(leading, monkeypatch):
    monkeypatch.setattr(controller_queue, "WAITING_MAX", 3)
    answers = await submit(leading, *[create(number) for number in range(1, 6)])
    codes = [answer.code for answer in answers if isinstance(answer, ApiError)]
    assert codes == [ErrorCode.THROTTLING_QUOTA_EXCEEDED] * 2


async def test_who_stops_waiting_disturbs_nobody(leading):
    leading.consensus.gate.clear()
    gone = asyncio.ensure_future(leading.queue.submit(create(1)))
    kept = asyncio.ensure_future(leading.queue.submit(create(2)))
    await asyncio.sleep(0.01)
    gone.cancel()
    leading.consensus.gate.set()
    assert (await kept).is_fenced is False
    assert "t1" in leading.store.image.topic_ids


async def test_a_command_that_the_feature_level_does_not_allow_is_refused(leading, monkeypatch):
    monkeypatch.setattr(CreateTopic, "since_level", SUPPORTED.highest + 1, raising=False)
    refused, *_ = await submit(leading, create(1))
    assert (refused.code, leading.consensus.proposed) == (ErrorCode.UNSUPPORTED_VERSION, [])
    assert (
        f"needs feature level {SUPPORTED.highest + 1}, the cluster's metadata has {SUPPORTED.highest}"
        in refused.message
    )


async def test_a_decision_that_outlasts_its_term_is_not_proposed(leading):
    def decide(image):
        leading.consensus.term += 1
        return create(1)(image)

    (refused,) = await submit(leading, decide)
    assert refused.code is ErrorCode.NOT_CONTROLLER
    assert not leading.consensus.proposed
