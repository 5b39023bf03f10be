"""Greenlets that share a thread each find their own running loop."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from greenlet import getcurrent, greenlet, settrace

from raftkafka.client.producer.greenlet_loops import own_running_loop


def in_a_new_thread(function):
    """The trace function ends with the thread."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(function).result()


def keeps_its_loop():
    with own_running_loop(), closing(asyncio.new_event_loop()) as loop:
        assert asyncio._get_running_loop() is None
        asyncio._set_running_loop(loop)
        getcurrent().parent.switch()
        return asyncio.get_running_loop() is loop


def test_a_greenlet_that_waits_keeps_its_loop_and_hides_it():
    def interleave():
        greenlets = [greenlet(keeps_its_loop), greenlet(keeps_its_loop)]
        return [(each.switch(), asyncio._get_running_loop()) for each in greenlets * 2]

    assert in_a_new_thread(interleave) == [((), None), ((), None), (True, None), (True, None)]


def test_the_application_keeps_its_loop_and_its_trace_function():
    async def application():
        events, loop, other = [], asyncio.get_running_loop(), greenlet(keeps_its_loop)
        settrace(lambda event, _: events.append(event))
        assert [(other.switch(), asyncio.get_running_loop()) for _ in range(2)] == [((), loop), (True, loop)]
        return events

    assert in_a_new_thread(lambda: asyncio.run(application())) == ["switch"] * 4


def test_a_greenlet_that_waits_within_a_task_lets_the_tasks_of_other_loops_run():
    async def waits():
        own = asyncio.current_task()
        getcurrent().parent.switch()
        return asyncio.current_task() is own

    def runs_a_task():
        with own_running_loop():
            return asyncio.run(waits())

    async def application():
        own, greenlets = asyncio.current_task(), [greenlet(runs_a_task), greenlet(runs_a_task)]
        return [(each.switch(), asyncio.current_task() is own) for each in greenlets * 2]

    assert in_a_new_thread(lambda: asyncio.run(application())) == [((), True)] * 2 + [(True, True)] * 2
