"""How many seeds the simulator needs for each deliberate bug: `python -m tests.simulation.mutation_table [names]`."""

from __future__ import annotations

import sys

from tests.simulation.detection import Detection, print_table, search
from tests.simulation.mutations import MUTATIONS
from tests.simulation.run import GROUP_EVERY, simulate

SEEDS_MAX = 500
FAULTS_S = 20.0

_FAILOVERS = ("kill", "stop", "slow_disks", "lag")
FAULTS_OF = {
    "believe_that_everything_is_committed": ("isolate", "power", "slow_disk"),
    "forget_the_vote": ("blackout", "slow_disks", "lag", "reset"),
    "serve_damaged_bytes": ("bit_flip", "stop"),
    "serve_groups_before_they_are_read": _FAILOVERS,
    "acknowledge_commits_before_they_are_replicated": ("isolate", "blackout", "slow_disks"),
    "assign_before_it_is_stored": ("isolate", "blackout", "slow_disks"),
    "take_a_lost_log_for_a_new_one": ("lost_log", "kill_several"),
    "take_slow_for_dead": ("starve",),
}
"""With faults that the seed chooses, these bugs need up to hundreds of seeds, which is too long for a run of CI."""
OF_GROUPS = {
    "serve_groups_before_they_are_read",
    "acknowledge_commits_before_they_are_replicated",
    "take_commits_of_any_generation",
    "assign_before_it_is_stored",
}


def detect(name: str, seeds_max: int = SEEDS_MAX, *, first: int = 1, faults_s: float = FAULTS_S) -> Detection:
    """See `detection.search`."""
    step = GROUP_EVERY if name in OF_GROUPS else 1
    return search(
        name,
        MUTATIONS[name],
        lambda seed: simulate(seed * step, faults_s=faults_s, faults=FAULTS_OF.get(name)).violations,
        seeds_max=seeds_max,
        first=first,
    )


if __name__ == "__main__":
    sys.exit(print_table("python -m tests.simulation.mutation_table", MUTATIONS, detect, seeds_max=SEEDS_MAX))
