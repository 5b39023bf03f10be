"""Plays many histories against both brokers, and collects their differences by kind."""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from tests.histories.client import Answer
from tests.histories.comparing import first_difference
from tests.histories.difference import Difference
from tests.histories.generator import history_of
from tests.histories.link import Broker
from tests.histories.playing import play
from tests.histories.step import Step
from tests.histories.storing import load
from tests.histories.turns import Turns
from tests.histories.verdicts import refusals

AT_ONCE: Final = 16
_DEPTHS: Final = {
    "open transaction": ("transaction", "Ongoing"),
    "stable group": ("group state", "Stable"),
    "fetch session": ("has_session", True),
}


async def replayed(paths: list[Path], broker: Broker, turns: Turns | None = None) -> list[Difference | None]:
    """Compare a broker with the answers that are stored in each file."""
    turns = turns or Turns()

    async def replay(history: list[Step], kafkas: list[Answer]) -> Difference | None:
        async with turns.of(history):
            return first_difference(history, await play(history, broker), kafkas)

    return await asyncio.gather(*[replay(*load(path)) for path in paths])


class Judge:
    def __init__(self, ours: Broker, kafka: Broker, turns: Turns | None = None) -> None:
        self._ours = ours
        self._kafka = kafka
        self.found: dict[str, dict[int, Difference]] = defaultdict(dict)
        """By kind and seed."""
        self.known: Counter[str] = Counter()
        self.steps = 0
        self.verdicts: Counter[tuple[str, bool]] = Counter()
        """The user's steps that both brokers answered alike, by API and by whether Kafka refused or hid something."""
        self.depths: Counter[str] = Counter()
        """The user's allowed steps after which a transaction is open, a group is stable or a fetch session exists."""
        self._turns = turns or Turns()
        self.unsteady: list[int] = []
        """The seeds whose difference was gone when Kafka alone played the history again."""

    async def _answers(self, history: list[Step], *brokers: Broker) -> list[list[Answer]]:
        answers = []
        # One broker in both roles must not play a history with global steps twice at the same time.
        for together in [brokers] if self._ours is not self._kafka else [[each] for each in brokers]:
            async with self._turns.of(history):
                answers += await asyncio.gather(*[play(history, each) for each in together])
        return answers

    async def trial(self, history: list[Step]) -> Difference | None:
        return first_difference(history, *await self._answers(history, self._ours, self._kafka))

    async def search(self, seeds: Iterable[int]) -> None:
        ours, kafkas = await self._ours.versions(), await self._kafka.versions()
        versions = {
            api: range(max(ours[api].start, kafkas[api].start), min(ours[api].stop, kafkas[api].stop))
            for api in ours.keys() & kafkas.keys()
        }
        histories = [(seed, history_of(seed, versions, with_rights=self._kafka.has_rights)) for seed in seeds]
        # A history that needs the brokers for itself waits until all others have ended, so such histories come last.
        waiting = iter(sorted(histories, key=lambda each: any(step.is_global for step in each[1])))

        async def work() -> None:
            for seed, history in waiting:
                await self._judge(seed, history)

        await asyncio.gather(*[work() for _ in range(AT_ONCE)])

    async def _judge(self, seed: int, history: list[Step]) -> None:
        self.steps += len(history)
        ours, kafkas = await self._answers(history, self._ours, self._kafka)
        difference = first_difference(history, ours, kafkas, self.known)
        self._count(history, ours, kafkas)
        if difference is not None and difference.kind not in self.found:
            # Only Kafka gets a second try, so a race in raftkafka still counts as a difference.
            difference = first_difference(history, ours, *await self._answers(history, self._kafka))
            if difference is None:
                self.unsteady.append(seed)
        if difference is not None:
            self.found[difference.kind][seed] = difference

    def _count(self, history: list[Step], ours: list[Answer], kafkas: list[Answer]) -> None:
        for step, one, other in zip(history, ours, kafkas, strict=True):
            if not step.by_operator and other and one == other:
                self.verdicts[step.api, bool(refusals(other))] += 1
                if not refusals(other):
                    self.depths.update([name for name, (key, value) in _DEPTHS.items() if other.get(key) == value])
