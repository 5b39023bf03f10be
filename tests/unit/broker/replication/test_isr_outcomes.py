"""What a leader makes of each response of the controller to an ISR proposal (I5)."""

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.replication import isr
from raftkafka.model.api.broker_lifecycle import AlterPartitionResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.probe import NullProbe
from tests.unit.broker.replication.lone_replica import LoneReplica

REFUSED = ErrorCode.INELIGIBLE_REPLICA


class Proposing:
    """A leader whose follower 2 may join. Each request waits until the test responds."""

    def __init__(self, replica) -> None:
        self.replica, self.requests, self.responses = replica, [], asyncio.Queue()
        self.running = {1, 2, 3}
        self.proposer = isr.IsrProposer(
            node_id=1,
            broker_epoch=lambda: 1,
            is_eligible=self.running.__contains__,
            channel=self,
            probe=NullProbe(),
            timeout_s=1,
        )

    async def ask(self, request, *, timeout_s):
        self.requests.append(request)
        response = await self.responses.get()
        if isinstance(response, Exception):
            raise response
        return response

    async def propose(self) -> None:
        self.replica.fetched_by(2)
        self.proposer.consider(self.replica)
        await asyncio.sleep(0.25)

    async def respond(self, response) -> None:
        self.responses.put_nowait(response)
        await asyncio.sleep(0.25)

    async def decide(self, code, *, partition_epoch=0) -> None:
        row = SimpleNamespace(error_code=code, partition_epoch=partition_epoch)
        await self.respond(AlterPartitionResponse(partitions=(row,)))

    async def refuse_after(self, *waits_s) -> None:
        """Each refusal takes half a second."""
        for wait_s in waits_s:
            await asyncio.sleep(wait_s - 0.5)
            await self.propose()
            await self.decide(REFUSED)


class WaitingFetch:
    is_woken = False

    def news(self, *, urgent) -> None:
        self.is_woken |= urgent


@pytest.fixture
async def leader(failed_tasks):
    replica = await LoneReplica.open()
    replica.become()
    proposing = Proposing(replica)
    yield proposing
    await proposing.proposer.stop()
    assert not failed_tasks


def causes(subject=None):
    problem = node_problems().get(ProblemKey(TaskKind.ISR_PROPOSALS, subject))
    return "" if problem is None else problem.causes[0]


async def test_a_refusal_commits_what_waited_only_for_the_proposed_member(leader):
    await leader.propose()
    leader.replica.produce(b"value")
    fetch = WaitingFetch()
    leader.replica.waiting_fetches.join(fetch, follower=False)
    assert leader.replica.high_watermark == 0
    await leader.decide(REFUSED)
    assert (leader.replica.high_watermark, fetch.is_woken, len(leader.requests)) == (1, True, 1)


@pytest.mark.parametrize("code", [ErrorCode.NONE, ErrorCode.NEW_LEADER_ELECTED])
async def test_an_accepted_proposal_counts_until_the_image_has_it_and_ends_the_refusals(leader, code):
    await leader.refuse_after(1, 15, 15)
    await leader.propose()
    await leader.decide(code, partition_epoch=1)
    assert (leader.replica.leader.proposed_isr, causes("orders-0")) == ((1, 2), "")


@pytest.mark.parametrize(
    ("failure", "cause"),
    [
        (AlterPartitionResponse(error_code=ErrorCode.STALE_BROKER_EPOCH), "STALE_BROKER_EPOCH"),
        (ApiError(ErrorCode.NOT_CONTROLLER, "there is no controller"), "there is no controller"),
    ],
)
async def test_a_failed_request_is_repeated_and_is_a_problem_until_one_succeeds(leader, failure, cause):
    await leader.propose()
    await leader.respond(failure)
    assert (leader.replica.leader.proposed_isr, len(leader.requests)) == ((1, 2), 2)
    assert cause in causes()
    await leader.decide(ErrorCode.NONE, partition_epoch=1)
    assert not causes()


async def test_a_response_to_an_earlier_leadership_does_not_end_the_current_proposal(leader):
    await leader.refuse_after(1, 15, 15)
    await leader.propose()
    leader.replica.become(leader_epoch=1)
    leader.replica.leader.on_isr_proposed(leader.requests[0].partitions[0].new_isr)
    await leader.decide(REFUSED)
    assert (leader.replica.leader.proposed_isr, causes("orders-0")) == ((1, 2), "")


async def test_a_proposal_is_not_repeated_by_a_follower(leader):
    await leader.propose()
    leader.replica.become(leader=2, leader_epoch=1)
    await leader.respond(ApiError(ErrorCode.NOT_CONTROLLER))
    assert len(leader.requests) == 1


@pytest.mark.parametrize("change", [{"isr": (1, 2), "partition_epoch": 1}, {"leader": 2, "leader_epoch": 1}])
async def test_a_change_that_is_no_longer_needed_is_not_proposed(leader, change):
    leader.replica.fetched_by(2)
    leader.proposer.consider(leader.replica)
    leader.replica.become(**change)
    await asyncio.sleep(1)
    assert leader.requests == []


async def test_a_refused_confirmation_of_the_isr_is_repeated_without_a_fetch(leader):
    leader.replica.become(elr=(2,), partition_epoch=1)
    leader.running.clear()
    leader.proposer.consider(leader.replica)
    await leader.decide(REFUSED, partition_epoch=1)
    assert len(leader.requests) == 2


@pytest.mark.parametrize(("waits_s", "is_problem"), [((15, 14), False), ((20, 10), True), ((21, 10), False)])
async def test_refusals_in_a_row_are_a_problem_after_thirty_seconds(leader, waits_s, is_problem):
    await leader.refuse_after(1, *waits_s)
    assert (REFUSED.name in causes("orders-0")) is is_problem


@pytest.mark.parametrize(("leader_id", "is_problem"), [(1, True), (2, False)])
async def test_the_problem_of_a_partition_ends_with_its_leadership(leader, leader_id, is_problem):
    await leader.refuse_after(1, 15, 15)
    leader.replica.become(leader=leader_id)
    leader.proposer.sweep([])
    assert bool(causes("orders-0")) is is_problem


async def test_a_stopped_proposer_repeats_nothing(leader):
    await leader.propose()
    await leader.proposer.stop()
    await leader.respond(ApiError(ErrorCode.NOT_CONTROLLER))
    assert len(leader.requests) == 1


async def test_a_follower_ignores_the_response_to_its_earlier_proposal(leader):
    await leader.propose()
    leader.replica.become(leader=2, leader_epoch=1)
    await leader.decide(REFUSED)
    assert (len(leader.requests), causes()) == (1, "")


async def test_an_accepted_proposal_ends_the_problem_and_does_not_delay_the_next_one(leader):
    await leader.propose()
    await leader.respond(ApiError(ErrorCode.NOT_CONTROLLER))
    leader.replica.become(isr=(1, 2), partition_epoch=1)
    leader.replica.fetched_by(3)
    leader.proposer.consider(leader.replica)
    leader.responses.put_nowait(AlterPartitionResponse(partitions=(SimpleNamespace(error_code=ErrorCode.NONE),)))
    await asyncio.sleep(isr.RETRY_S / 2)
    assert (len(leader.requests), causes()) == (3, "")


async def test_a_refused_member_is_proposed_again_only_at_its_next_fetch(leader):
    await leader.refuse_after(1)
    assert len(leader.requests) == 1


async def test_a_task_that_restarts_drops_the_proposals_that_have_ended(leader, failed_tasks):
    await leader.propose()
    leader.replica.become(leader=2, leader_epoch=1)
    await leader.respond(ZeroDivisionError())
    await asyncio.sleep(10)
    assert (failed_tasks.pop(), len(leader.requests)) == (TaskKind.ISR_PROPOSALS, 1)
