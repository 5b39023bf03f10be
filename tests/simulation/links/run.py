"""Runs and checks one seed of the scenario `links`. `python -m tests.simulation --scenario links` runs many."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator
from itertools import islice
from random import Random
from typing import Final

from raftkafka.model.topics import INTERNAL_TOPICS
from tests.simulation.checkers.catalogue import CHECKERS
from tests.simulation.links import checks
from tests.simulation.links.ledger import Ledger
from tests.simulation.links.lines import copied, records_of
from tests.simulation.links.scenario import Scenario
from tests.simulation.links.sites import FRAIL, Plot, Sites, make_world, some_plot
from tests.simulation.run import Outcome

FAULTS_S: Final = 3.0
OF_A_CLUSTER: Final = ("I2", "I3", "I4", "I5", "I13", "I15", "I16", "I17 bounds", "I19")
"""The invariants whose checkers need no particular workload."""


def simulate(
    seed: int,
    *,
    readable: bool = False,
    faults_s: float = FAULTS_S,
    faults: tuple[str, ...] | None = None,
    without: tuple[str, ...] = (),
    plot: Plot | None = None,
) -> Outcome:
    """Run one seed and check everything."""
    began = time.perf_counter()
    plot = plot or some_plot(Random(seed ^ 0x114C))
    source = make_world(seed, plot, readable=readable)
    sites = Sites(source=source, target=make_world(seed, plot, beside=source), plot=plot)
    source.tell(str(plot))
    with Ledger(sites).copying():
        source.run(Scenario(sites, faults=faults, without=without).run(faults_s))
    history = sites.history
    history.unexpected += source.history.unexpected + sites.target.history.unexpected
    copies = [lines[0] for (name, _), lines in history.target.items() if lines and name not in INTERNAL_TOPICS]
    sites.actions["records copied"] = sum(len(records_of(copied(each))) for each in copies)
    sites.actions["transactions aborted by force"] = sum(
        each.aborted_transactions for promotion in history.promotions for each in promotion.partitions
    )
    return Outcome(
        seed=seed,
        violations=[*checks.violations(history), *_cluster_violations(sites)],
        hash=source.hash,
        story=source.story,
        faults=dict(Counter(source.faults_injected) + Counter(sites.target.faults_injected)),
        acknowledged=sum(len(each.values) for each in history.written),
        unacknowledged=0,
        read=sum(len(each.records) for each in history.reads),
        stranded=False,
        virtual_s=sites.now - 1_000,
        real_s=time.perf_counter() - began,
        actions=dict(+sites.actions),
    )


def _cluster_violations(sites: Sites) -> Iterator[str]:
    source, target = sites.source.history, sites.target.history
    # A copy also has a gap where the source has deleted records before they were copied. L1 checks such gaps.
    target.compacted |= {*sites.history.compacted, *INTERNAL_TOPICS, *dict(sites.history.deleted_below.keys())}
    if (frail := sites.source.newest_image.topic_by_name(FRAIL)) is not None:
        source.members = [each for each in source.members if each.partition[0] != frail.topic_id]
    for history in (source, target):
        for name in OF_A_CLUSTER:
            yield from islice(CHECKERS[name](history), 3)
