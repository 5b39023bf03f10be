"""Plays many histories against both brokers, and collects their differences by kind.

Before an unlisted difference counts, Kafka plays that history up to three more times with no other load. If it then
agrees, the summary names the seed and the run goes on. The node gets such retries only where no response marks the end
of its work: for JoinGroup, SyncGroup, and a share group's start offset and lag.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from tests.conformance.histories.client import Answer
from tests.conformance.histories.comparing import Comparison, comparison_at, comparisons, first_difference
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.generator import history_of
from tests.conformance.histories.playing import Player, play
from tests.conformance.histories.resuming import is_left_to_chance, unaffected
from tests.conformance.histories.step import Step
from tests.conformance.histories.steps.membership import WaitingStep
from tests.conformance.histories.storing import load
from tests.conformance.histories.tally import Tally
from tests.conformance.histories.turns import Turns
from tests.support.protocol.kafka_connections import Broker

AT_ONCE: Final = 16
RETRIES: Final = 3


async def common_versions(node: Broker, kafka: Broker) -> dict[str, range]:
    ours, kafkas = await node.versions(), await kafka.versions()
    return {
        api: range(max(ours[api].start, kafkas[api].start), min(ours[api].stop, kafkas[api].stop))
        for api in ours.keys() & kafkas.keys()
    }


def _may_be_early(found: Difference) -> bool:
    """Whether the step may have looked at our node too soon, because no response marks the end of the work.

    That holds for a request that may stay without a response, and for the progress of a share group.
    """
    is_progress = found.field in ("start", "lag") and f"{found.place} lag" in found.our_answers[-1]
    return is_progress or (isinstance(found.step, WaitingStep) and found.key != "failure")


async def replayed(paths: list[Path], broker: Broker, turns: Turns | None = None) -> list[Difference | None]:
    """Compare a broker with the answers that are stored in each file."""
    turns = turns or Turns()

    async def replay(history: list[Step], kafkas: list[Answer]) -> Difference | None:
        for retry in range(1 + RETRIES):
            async with turns.of(history, is_alone=retry > 0):
                found = first_difference(history, await play(history, broker), kafkas)
            if found is None or not (broker.is_kafka or _may_be_early(found)):
                break
        return found

    return await asyncio.gather(*[replay(*load(path)) for path in paths])


class Judge:
    """With `is_repeatable`, a group also starts again where the brokers agree by luck, so each run plays the same steps."""

    def __init__(self, ours: Broker, kafka: Broker, turns: Turns | None = None, *, is_repeatable: bool = False) -> None:
        self._is_repeatable = is_repeatable
        self._ours = ours
        self._kafka = kafka
        self.found: dict[str, dict[int, Difference]] = defaultdict(dict)
        """By kind and seed."""
        self.tally = Tally()
        self._turns = turns or Turns()
        self.unsteady: dict[int, str] = {}
        """The kinds of differences that were gone when the history was played again, by seed."""

    async def _compare(self, history: list[Step]) -> list[Comparison]:
        """Play each step against both brokers, for as long as they agree."""
        async with self._turns.of(history):
            if self._ours is self._kafka:  # it must not play a history with global steps twice at the same time
                return comparisons(history, await play(history, self._ours), await play(history, self._kafka))
            ours, kafka, results = Player(self._ours), Player(self._kafka), []
            for at, step in enumerate(history):
                await asyncio.gather(ours.play(step), kafka.play(step))
                results.append(comparison_at(at, history, ours.answers, kafka.answers))
                if results[-1].is_last or (self._is_repeatable and is_left_to_chance(kafka.answers[-1])):
                    break
            await asyncio.gather(ours.end(), kafka.end())
            return results

    async def trial(self, history: list[Step]) -> Difference | None:
        return (await self._compare(history))[-1].unlisted

    async def search(self, seeds: Iterable[int]) -> None:
        versions = await common_versions(self._ours, self._kafka)
        histories = [(seed, history_of(seed, versions, with_rights=self._kafka.has_rights)) for seed in seeds]
        # A history that needs the brokers for itself waits until all others have ended, so such histories come last.
        waiting = iter(sorted(histories, key=lambda each: any(step.is_global for step in each[1])))

        async def work() -> None:
            for seed, history in waiting:
                await self.judge(seed, history)

        await asyncio.gather(*[work() for _ in range(AT_ONCE)])

    async def judge(self, seed: int, history: list[Step]) -> None:
        self.tally.generated.update([step.api for step in history])
        counted, left = [], history
        while left:
            results = await self._compare(counted + left)
            for each in results[len(counted) :]:
                self.tally.add(each)
            if found := results[-1].unlisted:
                if found.kind in self.found or not await self._is_chance(found):
                    self.found[found.kind][seed] = found
                    return
                self.unsteady[seed] = found.kind
            # A difference that depends on random ids can also appear among the steps that are played again.
            steps, end = counted + left, max(len(results), len(counted))
            counted, left = steps[:end], steps[end:]
            last = counted.pop(len(results) - 1)
            counted = unaffected(counted, last)

    async def _is_chance(self, found: Difference) -> bool:
        """Whether Kafka gives our answers when it has nothing else to do.

        Our node plays again only if the step may have been early, so any other race in it counts as a difference.
        """
        for _ in range(0 if "failure" in found.our_answers[-1] else RETRIES):
            async with self._turns.of(found.history, is_alone=True):
                ours = await play(found.history, self._ours) if _may_be_early(found) else found.our_answers
                results = comparisons(found.history, ours, await play(found.history, self._kafka))
            if len(results) == len(found.history) and results[-1].unlisted is None:
                return True
        return False
