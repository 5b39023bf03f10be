"""Makes the history of a seed: an opening, a random mix of routines and single steps, and a look at the result."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from tests.histories.dice import GROUPS, TIME_MAX_MS, TOPICS, TRANSACTIONAL_IDS, Dice
from tests.histories.routines import ROUTINES
from tests.histories.step import KINDS, Step
from tests.histories.steps.fetch import Fetch
from tests.histories.steps.lookups import EARLIEST, LARGEST_TIME, LATEST, DescribeProducers, ListOffsets
from tests.histories.steps.offsets import OffsetFetch
from tests.histories.steps.topics import CreateTopics
from tests.histories.steps.transactions import LONG_MS, InitProducerId

STEPS_MIN: Final = 20
STEPS_MAX: Final = 200


def history_of(seed: int, versions: Mapping[str, range]) -> list[Step]:
    """`versions` are those that both brokers offer, by API."""
    dice = Dice(seed, versions)
    length = round(STEPS_MIN * (STEPS_MAX / STEPS_MIN) ** dice.random())
    history, closing, middle = list(_opening(dice)), list(_closing(dice)), _middle(dice)
    while len(history) + len(closing) < length:
        history.append(next(middle))
    return history + closing


def _opening(dice: Dice) -> Iterator[Step]:
    for topic in TOPICS:
        yield CreateTopics.drawn(dice, topic=topic)
    for producer in TRANSACTIONAL_IDS:
        yield InitProducerId.drawn(dice, producer=producer, resumes=False, timeout_ms=LONG_MS, age=0, epoch_shift=0)


def _middle(dice: Dice) -> Iterator[Step]:
    """Up to three routines run at a time, and their steps are interleaved."""
    interest = {area: dice.choice((0.05, 1, 1, 3)) for area in sorted({kind.area for kind in KINDS.values()})}
    choices = [(area, weight, routine) for area, weight, routine in ROUTINES] + [
        (kind.area, kind.weight, lambda dice, kind=kind: iter([kind.drawn(dice)])) for _, kind in sorted(KINDS.items())
    ]
    weights = [interest[area] * weight for area, weight, _ in choices]
    running: list[Iterator[Step]] = []
    at_once = dice.randint(1, 3)
    while True:
        while len(running) < at_once:
            running.append(dice.choices(choices, weights)[0][2](dice))
        routine = dice.choice(running)
        if (drawn := next(routine, None)) is None:
            running.remove(routine)
        else:
            yield drawn


def _closing(dice: Dice) -> Iterator[Step]:
    def newest(kind: type[Step], **fields: object) -> Step:
        return kind(version=dice.versions[kind.__name__][-1], **fields)

    places = [f"{topic}/{index}" for topic in TOPICS for index in range(3)]
    for committed in (False, True):
        yield newest(Fetch, places=places, committed=committed)
        yield newest(ListOffsets, places=places, time=LATEST, committed=committed)
    for time in (EARLIEST, LARGEST_TIME, dice.randrange(TIME_MAX_MS)):
        yield newest(ListOffsets, places=places, time=time)
    for group in GROUPS:
        yield newest(OffsetFetch, group=group, places=dice.choice((None, places)), stable=dice.chance(0.5))
    yield newest(DescribeProducers, places=places)
