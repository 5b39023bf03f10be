"""Questions about many names."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client.admin.many import AT_ONCE, ask_each

NAMES = [str(each) for each in range(3 * AT_ONCE)]


async def test_few_are_asked_at_once_and_the_answers_keep_their_order() -> None:
    open_now: set[str] = set()

    async def ask(name: str) -> str:
        open_now.add(name)
        assert len(open_now) <= AT_ONCE
        for _ in range(1 + int(name) % 3):
            await asyncio.sleep(0)
        open_now.remove(name)
        return name

    assert await ask_each(ask, NAMES) == NAMES


async def test_an_error_ends_the_questions() -> None:
    asked = []

    async def ask(name: str) -> None:
        asked.append(name)
        await asyncio.sleep(0)
        if name == "0":
            raise KeyError(name)

    with pytest.raises(KeyError):
        await ask_each(ask, NAMES)
    assert len(asked) == AT_ONCE
