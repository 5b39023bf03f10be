"""I20: while nodes are starved and nothing else is wrong, every partition acknowledges writes, with few elections."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from tests.simulation.history import History
from tests.simulation.workload import PARTITIONS, TOPIC

GAP_MAX_S = 10.0
GAP_MAX_PERIODS = 8
"""After a change of leader, a write needs metadata, logins and replication, and each step waits for a period."""
ELECTIONS_MAX = 5


def check(history: History) -> Iterator[str]:
    for each in history.starved:
        how = f"starved from {each.began:.3f} with a period of {each.period_s:g} s"
        if each.elections > ELECTIONS_MAX:
            yield f"I20: {each.elections} elections while {how}"
        for number in range(PARTITIONS):
            times = [
                one.at
                for one in history.acknowledged
                if one.partition == (TOPIC, number) and each.began <= one.at <= each.ended
            ]
            gap_s = max(late - early for early, late in itertools.pairwise([each.began, *times, each.ended]))
            if gap_s > max(GAP_MAX_S, GAP_MAX_PERIODS * each.period_s):
                yield f"I20: {TOPIC}-{number} acknowledged nothing for {gap_s:.1f} s while {how}"
