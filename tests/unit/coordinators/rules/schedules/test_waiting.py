"""The index of waiting records behaves as a sorted set."""

from __future__ import annotations

import random

import pytest

from raftkafka.coordinators.rules.schedules import waiting as module
from raftkafka.coordinators.rules.schedules.waiting import Waiting


@pytest.mark.parametrize("spread_ms", [1, 30, 1 << 34])
def test_it_agrees_with_a_set(monkeypatch, spread_ms):
    monkeypatch.setattr(module, "CHUNK_MAX", 8)
    waiting, model = Waiting(), set()
    for offset in random.sample(range(1 << 40), 400):
        entry = ((420 << 32) - 10 + random.randrange(spread_ms), offset)
        assert entry not in waiting
        waiting.add(*entry)
        model.add(entry)
        if random.random() < 0.4:
            gone = random.choice([min(model), *random.sample(sorted(model), 1)])
            waiting.discard(*gone)
            waiting.discard(*gone)
            model.remove(gone)
        if random.random() < 0.01:
            waiting.discard_below(offset // 2)
            model = {each for each in model if each[1] >= offset // 2}
        assert (len(waiting), waiting.lowest_offset()) == (len(model), min((each for _, each in model), default=None))
    ordered = sorted(model)
    assert list(waiting) == ordered
    assert all(each in waiting and (each[0] + (1 << 32), each[1]) not in waiting for each in model)


def test_a_listing_begins_at_any_entry():
    waiting, halves = Waiting(), [(400 + each) << 32 for each in (0, 1, 3)]
    entries = sorted((random.choice(halves) + random.randrange(50), offset) for offset in range(4_000))
    for each in entries:
        waiting.add(*each)
    edges = [(0, 0), (halves[0] + 99, 0), (402 << 32, 7), (halves[1], 0), (500 << 32, 0)]
    for due_ms, offset in [*edges, *random.sample(entries, 5)]:
        for start in ((due_ms, offset), (due_ms, offset + 1)):
            assert list(waiting.from_entry(*start)) == [each for each in entries if each >= start]
