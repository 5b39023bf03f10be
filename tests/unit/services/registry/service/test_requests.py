"""A node's registry in virtual time: what it answers during an outage, who writes, and how often."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass

import pytest

from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.registry import service
from tests.unit.services.registry.handlers.letters import Letters
from tests.unit.services.registry.nodeless import Rights

REGISTER = "POST /subjects/s/versions"
TIMED_OUT = 50002


@dataclass
class Caller(Rights):
    audited_changes: int = 0
    host = "192.0.2.1"

    def note_change(self):
        self.audited_changes += 1


class Node:
    """A registry, for which this object is the parser and its sandbox. By default, the leader of `_schemas` runs no registry."""

    def __init__(self):
        self.caller = Caller()
        self.passed_on = []
        self.leader = lambda: None
        self.parsing_s = lambda task, text: 0
        self.is_sandbox_stopped = False

    async def stop(self):
        self.is_sandbox_stopped = True

    async def pass_on(self, request, parsing_s):
        self.passed_on.append((request, parsing_s))
        return self.leader()

    async def ask(self, task, source, *arguments):
        await asyncio.sleep(self.parsing_s(task, source.text))
        return await Letters().ask(task, source, *arguments)

    async def __call__(self, line, body=None, **more):
        """The id of a version, another answer, or the code of a refusal."""
        method, target = line.split()
        request = AskRegistry(method=method, target=target, body=json.dumps(body).encode(), **more)
        now = asyncio.get_running_loop().time
        began = now()
        response = await self.service.answer(request, self.caller)
        self.waited_s = round(now() - began)
        answer = json.loads(response.body)
        if response.status != 200:
            self.message = answer["message"]
            return answer["error_code"]
        return answer.get("id", answer) if isinstance(answer, dict) else answer


@pytest.fixture
async def node(topic, monkeypatch):
    made = Node()
    monkeypatch.setattr(service, "Sandbox", lambda: made)
    monkeypatch.setattr(service, "Parser", lambda sandbox: sandbox)
    made.service = service.RegistryService(topic.sync, made.pass_on)
    topic.store("s", 1)
    assert await made("GET /subjects") == ["s"]
    yield made
    await made.service.stop()


def once_at_a_write(action):
    waiting = [action]
    return lambda request: waiting.pop()() if request.changes and waiting else None


def lose():
    raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the response is lost")


async def test_a_response_has_the_status_of_http(node):
    for request, status, start in [
        (AskRegistry(body=bytes(8_000_000)), 200, b"{}"),
        (AskRegistry(body=bytes(8_000_001)), 422, b'{"error_code":42209,'),
        (AskRegistry(method="DELETE", target="/contexts/.x"), 204, b""),
    ]:
        response = await node.service.answer(request, node.caller)
        assert (response.status, response.body[:20]) == (status, start)


async def test_every_answer_knows_the_acknowledged_changes_of_other_nodes(node, topic):
    topic.store("s", 1, None)
    assert await node("GET /schemas/ids/1") == 40403
    topic.store("t", 2)
    assert await node("GET /schemas/ids/2") == 2
    assert node.caller.audited_changes == 0


async def test_without_the_leader_only_answers_that_cannot_be_outdated_are_given(node, topic):
    topic.is_down = True
    topic.delay_s = lambda request: 4
    assert (await node("GET /schemas/ids/1"), node.waited_s) == (1, 4)
    # The failure is known now.
    assert (await node(REGISTER, {"schema": "a"}), node.waited_s) == (1, 0)
    for line in ("GET /subjects/s/versions/latest", "GET /schemas/ids/2", REGISTER):
        assert (await node(line, {"schema": "ab"}), node.waited_s) == (TIMED_OUT, 15), line
        assert node.message.endswith("it has no leader")
    assert not node.passed_on


async def test_a_request_waits_for_a_new_leader_and_asks_at_intervals(node, topic):
    topic.is_down = True
    asking = asyncio.create_task(node(REGISTER, {"schema": "ab"}))
    await asyncio.sleep(2)
    assert 10 < len(topic.requests) < 30
    topic.is_down = False
    topic.store("t", 5, "t")
    assert (await asking, node.waited_s) == (6, 2)


async def test_a_silent_leader_is_given_up_after_15_seconds(node, topic):
    topic.delay_s = lambda request: 60
    assert (await node("GET /subjects"), node.waited_s) == (TIMED_OUT, 15)
    assert node.message.endswith("it is busy")


async def test_the_only_registry_of_a_test_answers_all_reads_from_memory(node, topic):
    node.service = service.RegistryService(topic.sync)
    assert await node(REGISTER, {"schema": "ab"}) == 2
    topic.is_down = True
    assert await node("GET /subjects/s/versions") == [1, 2]
    assert await node("GET /schemas/ids/3") == 40403
    assert await node(REGISTER, {"schema": "abc"}) == TIMED_OUT
    topic.is_down = False
    topic.store("t", 3)
    assert await node("GET /schemas/ids/3") == 3


async def test_the_only_registry_of_a_test_sends_no_write_before_it_has_caught_up(node, topic):
    node.service = service.RegistryService(topic.sync)
    await node("GET /subjects")
    topic.is_down = True
    asking = asyncio.create_task(node("DELETE /subjects/s"))
    await asyncio.sleep(0.5)
    topic.is_down = False
    assert await asking == [1]


async def test_a_following_registry_serves_in_an_outage_what_no_request_has_read(node, topic):
    node.service.follow()
    await asyncio.sleep(1)
    topic.store("t", 2)
    await asyncio.sleep(2)
    topic.is_down = True
    assert await node("GET /schemas/ids/2") == 2


async def test_a_stopped_registry_leaves_no_task_and_no_parser(node, topic):
    before = asyncio.all_tasks()
    topic.delay_s = lambda request: 60
    node.service.follow()
    await asyncio.sleep(1)
    await node.service.stop()
    assert asyncio.all_tasks() <= before
    assert node.is_sandbox_stopped


async def test_a_write_is_passed_on_once_in_the_name_of_its_caller(node, topic):
    node.leader = lambda: AskRegistryResponse(status=200, body=b'{"id":9}')
    node.parsing_s = lambda task, text: 3 * (task == "problems")
    assert await node(REGISTER, {"schema": "a"}) == 1
    assert await node(REGISTER, {"schema": "ab"}) == 9
    [(request, parsing_s)] = node.passed_on
    assert (request.user, request.host, json.loads(request.body), parsing_s) == (
        "ann",
        "192.0.2.1",
        {"schema": "ab"},
        pytest.approx(3),
    )
    assert (len(topic.batches), node.caller.audited_changes) == (1, 0)

    assert await node("POST /subjects/t/versions", {"schema": "t"}, user="ann") == 2
    assert (len(node.passed_on), len(topic.batches), node.caller.audited_changes) == (1, 2, 1)


async def test_a_write_that_another_has_overtaken_is_decided_again(node, topic):
    topic.before = once_at_a_write(lambda: topic.store("t", 2, "t"))
    assert await node(REGISTER, {"schema": "ab"}) == 3
    assert (len(topic.batches), node.caller.audited_changes) == (3, 1)


async def test_the_writers_of_one_node_take_turns_and_write_an_equal_schema_once(node, topic):
    ids = await asyncio.gather(*[node(f"POST /subjects/{each}/versions", {"schema": each}) for each in "ttuv"])
    assert (ids[0], sorted(ids[1:])) == (ids[1], [2, 3, 4])
    assert sum(bool(each.changes) for each in topic.requests) == node.caller.audited_changes == 3


async def test_a_decision_is_not_written_if_the_state_has_changed_while_it_was_made(node, topic):
    """The schema is compatible with the version that was the latest when the comparison began."""
    comparisons = []

    def parsing_s(task, text):
        comparisons.extend([text] * (task == "problems"))
        return 0.5 * (task == "problems" and len(comparisons) == 2)

    node.parsing_s = parsing_s
    asking = asyncio.create_task(node(REGISTER, {"schema": "ab"}))
    await asyncio.sleep(0.25)
    topic.store("s", 2, "ac", number=2)
    assert await node("GET /subjects/s/versions") == [1, 2]
    assert await asking == 409


@pytest.mark.parametrize("step", ["before", "after"])
async def test_a_registration_with_an_unknown_outcome_takes_effect_and_is_audited_once(node, topic, step):
    setattr(topic, step, once_at_a_write(lose))
    assert await node(REGISTER, {"schema": "ab"}) == 2
    assert (len(topic.batches), node.caller.audited_changes) == (2, 1)


async def test_a_deletion_with_an_unknown_outcome_is_not_repeated(node, topic):
    topic.store("s", 2, "ab", number=2)
    topic.after = once_at_a_write(lose)
    assert await node("DELETE /subjects/s/versions/latest") == TIMED_OUT
    assert node.message.endswith("the response is lost; the change may take effect")
    assert await node("GET /subjects/s/versions") == [1]


async def test_a_write_that_keeps_failing_is_repeated_at_intervals_for_15_seconds(node, topic):
    node.leader = lose
    topic.delay_s = lambda request: 0.4
    assert (await node("PUT /mode", {"mode": "READONLY"}), node.waited_s) == (TIMED_OUT, 15)
    assert 25 < len(node.passed_on) <= 30


async def test_an_old_state_does_not_settle_a_write_with_an_unknown_outcome(node, topic):
    """A refusal would tell the caller that nothing was written."""
    node.service = service.RegistryService(topic.sync)
    topic.before = once_at_a_write(lose)
    asking = asyncio.create_task(node(REGISTER, {"schema": "ab"}))
    await asyncio.sleep(0.05)
    await node("PUT /mode", {"mode": "READONLY"})
    topic.is_down = True
    assert await asking == TIMED_OUT


async def test_a_request_that_has_waited_too_long_for_its_turn_writes_nothing(node, topic):
    topic.delay_s = lambda request: 20 if request.changes else 0
    assert await asyncio.gather(*[node(f"PUT /config/{each}", {}) for each in "st"]) == [{}, TIMED_OUT]
    assert len(topic.batches) == 2


async def test_parsing_does_not_count_as_waiting_but_a_request_ends_after_90_seconds(node):
    for seconds, expected in ((80, (2, 80)), (100, (TIMED_OUT, 90))):
        first = iter([seconds])
        node.parsing_s = lambda task, text, first=first: next(first, 0)
        assert (await node(REGISTER, {"schema": f"ab{seconds}"}), node.waited_s) == expected


async def test_a_slow_parser_holds_up_the_other_writers_for_one_second(node):
    times = iter([0, 30, 5])  # The second decision is made under the writer's lock.
    node.parsing_s = lambda task, text: next(times, 0) if task == "problems" else 0
    slow = asyncio.create_task(node(REGISTER, {"schema": "ab"}))
    await asyncio.sleep(0.1)
    assert (await node("POST /subjects/t/versions", {"schema": "t"}), node.waited_s) == (2, 1)
    assert await slow == 3


async def test_a_mirrored_registry_serves_its_schemas_and_refuses_changes(node, topic):
    for topic.link, until in (("east", "link 'east' is promoted"), (RESTORE_MARK, "its restore is done")):
        assert await node(REGISTER, {"schema": "a"}) == 1
        assert await node(REGISTER, {"schema": "ab"}) == await node("PUT /mode", {"mode": "READWRITE"}) == 42205
        assert node.message.endswith(until)
    assert (node.passed_on, len(topic.batches)) == ([], 1)
    topic.link = None
    assert await node(REGISTER, {"schema": "ab"}) == 2


async def test_a_record_that_is_too_large_is_refused_at_once(node, monkeypatch):
    monkeypatch.setattr("raftkafka.services.registry.store.RECORD_MAX_BYTES", 200)
    assert (await node(REGISTER, {"schema": "a" * 200}), node.waited_s) == (42209, 0)
