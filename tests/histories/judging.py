"""Plays many histories against both brokers, and collects their differences by kind."""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from tests.histories.comparing import first_difference
from tests.histories.difference import Difference
from tests.histories.generator import history_of
from tests.histories.link import Broker
from tests.histories.playing import play
from tests.histories.step import Step
from tests.histories.storing import load

AT_ONCE: Final = 16


async def replayed(path: Path, broker: Broker) -> Difference | None:
    """Compare a broker with the answers that are stored in a file."""
    history, kafkas = load(path)
    return first_difference(history, await play(history, broker), kafkas)


class Judge:
    def __init__(self, ours: Broker, kafka: Broker) -> None:
        self._ours = ours
        self._kafka = kafka
        self.found: dict[str, dict[int, Difference]] = defaultdict(dict)
        """By kind and seed."""
        self.known: Counter[str] = Counter()
        self.steps = 0
        self.unsteady: list[int] = []
        """The seeds whose difference was gone when Kafka alone played the history again."""

    async def trial(self, history: list[Step], tally: Counter[str] | None = None) -> Difference | None:
        ours, kafkas = await asyncio.gather(play(history, self._ours), play(history, self._kafka))
        return first_difference(history, ours, kafkas, tally)

    async def search(self, seeds: Iterable[int]) -> None:
        ours, kafkas = await self._ours.versions(), await self._kafka.versions()
        versions = {
            api: range(max(ours[api].start, kafkas[api].start), min(ours[api].stop, kafkas[api].stop))
            for api in ours.keys() & kafkas.keys()
        }
        waiting = iter(seeds)

        async def work() -> None:
            for seed in waiting:
                await self._judge(seed, history_of(seed, versions))

        await asyncio.gather(*[work() for _ in range(AT_ONCE)])

    async def _judge(self, seed: int, history: list[Step]) -> None:
        self.steps += len(history)
        ours, kafkas = await asyncio.gather(play(history, self._ours), play(history, self._kafka))
        difference = first_difference(history, ours, kafkas, self.known)
        if difference is not None and difference.kind not in self.found:
            # Only Kafka gets a second try, so a race in raftkafka still counts as a difference.
            difference = first_difference(history, ours, await play(history, self._kafka))
            if difference is None:
                self.unsteady.append(seed)
        if difference is not None:
            self.found[difference.kind][seed] = difference
