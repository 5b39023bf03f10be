import asyncio

import pytest

from raftkafka.broker.responses.pending import RESULTS_PER_TURN, Pending, mapped, results_of
from raftkafka.handlers.requests.dispatch import routing_table
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.topics import CreateTopics
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from tests.unit.broker.pausing import STEP_MAX, largest_step, pause_often


async def test_listeners_run_in_the_call_that_completes_the_response():
    pending, seen = Pending(), []
    pending.listen(lambda done: seen.append(done.result()))
    pending.set_result("a")
    pending.listen(lambda done: seen.append(done.result()))
    assert seen == ["a", "a"]


async def test_many_finished_futures_are_not_awaited_in_one_turn():
    finished, taken = Pending(), []
    finished.set_result("late")

    def outcomes():
        for number in range(3 * RESULTS_PER_TURN):
            taken.append(number)
            yield finished if number % 2 else "ready"

    waiting = asyncio.create_task(results_of(outcomes()))
    assert await largest_step(taken.__len__, 3 * RESULTS_PER_TURN) == RESULTS_PER_TURN
    assert await waiting == ["ready", "late"] * (3 * RESULTS_PER_TURN // 2)


async def test_changes_apply_once_and_in_order():
    pending = mapped(mapped(Pending(), lambda text: text + "b"), lambda text: text + "c")
    asyncio.get_running_loop().call_soon(pending.set_result, "a")
    assert (await pending, pending.result()) == ("abc", "abc")
    assert (mapped("a", str.upper), mapped(None, str.upper)) == ("A", None)


async def test_cancelling_ends_the_wait_once_and_a_late_response_is_ignored():
    ended = []
    pending = Pending(on_cancel=lambda: ended.append(True))
    pending.cancel()
    pending.cancel()
    pending.set_result("late")
    assert ended == [True]
    assert pending.cancelled()


@pytest.mark.parametrize(("api", "finishes"), [(Fetch, False), (CreateTopics, True)])
async def test_only_a_handler_with_effects_outlives_its_response(api, finishes):
    proceed, tasks = asyncio.Event(), asyncio.Queue()

    async def handler(context, request):
        tasks.put_nowait(asyncio.current_task())
        await proceed.wait()

    pending = routing_table({api: handler})[api](None, None)
    task = await tasks.get()
    pending.cancel()
    proceed.set()
    await asyncio.wait([task])
    assert task.cancelled() is not finishes


async def test_the_error_of_a_handler_reaches_the_caller():
    async def refuse():
        raise ApiError(ErrorCode.NOT_CONTROLLER, "elsewhere")

    with pytest.raises(ApiError, match="elsewhere"):
        await Pending.of(refuse()).map(str.upper)


async def test_a_bug_after_the_cancellation_is_logged(caplog):
    work = asyncio.get_running_loop().create_future()
    Pending.of(work).cancel()
    work.set_exception(KeyError("bug"))
    await asyncio.sleep(0)
    assert "KeyError" in caplog.text


async def test_a_task_can_take_the_changes_of_a_response_in_slices():
    pause_often()
    pending, rows = Pending(), []
    pending.map(lambda response: [rows.append(each) or each for each in sliced(response)])
    taking = asyncio.ensure_future(pending.sliced_result())
    pending.set_result(range(500))
    assert await largest_step(lambda: len(rows), 500) < STEP_MAX
    assert await taking == list(range(500))


async def test_a_task_that_takes_a_response_in_slices_passes_on_its_cancellation_and_gets_its_error():
    cancelled, failed = Pending().map(list), Pending().map(list)
    first, second = (asyncio.ensure_future(each.sliced_result()) for each in (cancelled, failed))
    await asyncio.sleep(0)
    first.cancel()
    failed.set_exception(ValueError("refused"))
    with pytest.raises(ValueError, match="refused"):
        await second
    assert (first.cancelled(), cancelled.cancelled()) == (True, True)
