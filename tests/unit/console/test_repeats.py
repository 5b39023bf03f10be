"""A change with an Idempotency-Key is done once, and its answer reaches only the user who sent it."""

from __future__ import annotations

import asyncio

import pytest
from starlette.responses import Response

from raftkafka.console.api import repeats
from raftkafka.console.api.errors import HttpError
from raftkafka.console.api.repeats import Repeats


class Step:
    def __init__(self):
        self.calls, self.began, self.may_end = 0, asyncio.Event(), asyncio.Event()
        self.may_end.set()

    async def __call__(self):
        self.calls += 1
        self.began.set()
        await self.may_end.wait()
        return Response(f"answer {self.calls}")


async def test_a_step_outlives_its_connection_and_a_repeat_gets_its_answer():
    kept, step = Repeats(), Step()
    step.may_end.clear()
    first = asyncio.create_task(kept.once("rita", "key", b"request", step))
    await step.began.wait()
    first.cancel()
    second = asyncio.create_task(kept.once("rita", "key", b"request", step))
    step.may_end.set()
    assert (await second).body == (await kept.once("rita", "key", b"request", step)).body == b"answer 1"
    assert step.calls == 1


async def test_another_user_never_gets_the_answer():
    kept, step = Repeats(), Step()
    await kept.once("rita", "key", b"request", step)
    assert (await kept.once("bob", "key", b"request", step)).body == b"answer 2"


@pytest.mark.parametrize(("key", "status"), [("key", 409), ("", 400), ("k" * 256, 400)])
async def test_a_key_of_another_request_or_an_invalid_one_is_refused(key, status):
    kept, step = Repeats(), Step()
    await kept.once(None, "key", b"one", step)
    with pytest.raises(HttpError) as refused:
        await kept.once(None, key, b"other", step)
    assert (refused.value.status, step.calls) == (status, 1)


@pytest.mark.parametrize(("bound", "value"), [("KEPT_MAX", 2), ("KEPT_BYTES_MAX", 16)])
async def test_the_oldest_answers_are_forgotten(monkeypatch, bound, value):
    monkeypatch.setattr(repeats, bound, value)
    kept, step = Repeats(), Step()
    answers = [(await kept.once(None, key, b"", step)).body[-1:] for key in "abcbca"]
    assert b"".join(answers) == b"123234"


async def test_a_stop_ends_running_steps():
    kept, step = Repeats(), Step()
    step.may_end.clear()
    request = asyncio.create_task(kept.once(None, "key", b"", step))
    await step.began.wait()
    await kept.stop()
    with pytest.raises(asyncio.CancelledError):
        await request
