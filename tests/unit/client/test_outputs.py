"""Which sends are the outputs of a reader, and when their failures stop holding back its commits."""

from __future__ import annotations

import contextvars

import pytest

from raftkafka.client import ApiError, ErrorCode, RecordsLostError
from raftkafka.client.losses import Loss
from raftkafka.client.outputs import WATCHING, Outputs, outputs_here
from tests.unit.client.virtual_time import in_virtual_time

REFUSAL = ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "no right")


def test_a_context_belongs_once_to_each_open_reader():
    def watched():
        closed, first, second = Outputs(), Outputs(), Outputs()
        closed.watch_this_context()
        closed.close()
        for each in (first, second, first):
            each.watch_this_context()
        assert WATCHING.get() == (first, second)

    contextvars.Context().run(watched)


def test_a_send_without_a_reader_in_its_context_belongs_to_all_that_are_at_work():
    own, working, idle, closed = readers = [Outputs() for _ in range(4)]
    of_own, of_closed, of_none = [contextvars.Context() for _ in range(3)]
    of_own.run(own.watch_this_context)
    of_closed.run(closed.watch_this_context)
    for each in (working, idle, closed):
        each.begin_work()
    idle.end_work()
    closed.close()
    found = [[each for each in it.run(outputs_here) if each in readers] for it in (of_own, of_closed, of_none)]
    working.close()
    assert found == [[own], [working], [working]]


@pytest.mark.parametrize(("sent_at", "is_in_doubt"), [(0, True), (1, False)])
def test_a_failure_for_a_done_input_is_in_doubt_until_the_program_has_seen_it_and_gone_on(sent_at, is_in_doubt):
    outputs, loss = Outputs(), Loss(REFUSAL, 1)
    outputs.advance()
    outputs.fail(loss, sent_at=sent_at)
    outputs.fail(Loss(REFUSAL, 0), sent_at=1)
    assert outputs.is_in_doubt == is_in_doubt
    outputs.advance()
    loss.handled.add(0)
    assert outputs.is_in_doubt
    outputs.advance()
    assert not outputs.is_in_doubt


class Sender:
    def __init__(self, *, is_transactional=False):
        self._is_running, self._is_transactional, self.flushes = True, is_transactional, 0

    async def _flush_outputs(self, outputs):
        self.flushes += 1


@in_virtual_time
async def test_a_commit_waits_for_each_running_producer_of_an_open_reader():
    outputs, senders = Outputs(), [Sender(), Sender(), Sender(is_transactional=True)]
    outputs.add(senders[0])
    outputs.add(senders[1])
    senders[0]._is_running = False
    outputs.add(senders[2])
    await outputs.confirm()
    await outputs.flush_outside_transactions()
    assert ([each.flushes for each in senders], outputs.has_any) == ([0, 2, 1], True)
    outputs.fail(Loss(REFUSAL, 1), sent_at=0)
    with pytest.raises(RecordsLostError):
        await outputs.confirm()
    outputs.close()
    outputs.add(senders[1])
    assert not outputs.has_any
