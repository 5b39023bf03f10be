"""Writes at full speed, by turns to a cluster without a backup and to one with it.

A turn lies between two rounds of the backup, so the store is idle. The nodes' processor time from its end until a complete
point has its records is then added to the turn, as if that work had displaced the writes. What the other cluster uses in the
same time after its own turn does not count.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Iterator
from operator import sub
from statistics import median
from typing import Final, NamedTuple

from benchmarks.backup.scene import Site, interval_s, site_of, sleep_until, with_backup
from benchmarks.defaults.turns import SHAPES
from benchmarks.load.control import TIMEOUT_S
from benchmarks.load.generator import Load, Sample
from benchmarks.processes import cpu_s
from benchmarks.tiers.scene import GIB, Plan, Row
from benchmarks.tiers.store import Store, store_in

COLUMNS: Final = (
    "workload", "unit", "without backup", "with backup", "lost, %", "lost, range",
    "backup's share of processor time, %", "writes, s/GiB", "backup, s/GiB", "store, s/GiB",
)  # fmt: skip
LOSS_MAX: Final = 0.15
TURNS: Final = 3
TURN: Final = 0.2
"""The length of a turn, in intervals of the backup."""
MARGIN: Final = 0.05
"""So many intervals should lie between the end of a turn and the next cut."""
_FIRST_BYTES: Final = 500_000
"""These writes create the files, and do not count."""


class Turn(NamedTuple):
    """`backup_s` and `store_s` are the processor seconds of the nodes and of the store, after the writes `on`."""

    off: Sample
    on: Sample
    backup_s: float
    store_s: float

    @property
    def writes_s(self) -> float:
        return (self.on.broker_cores + self.on.client_cores) * self.on.seconds

    @property
    def backup_share(self) -> float:
        return self.backup_s / (self.writes_s + self.backup_s)

    @property
    def charged(self) -> Sample:
        return self.on._replace(seconds=self.on.seconds / (1 - self.backup_share))

    @property
    def loss(self) -> float:
        return 1 - self.charged.requests_per_s / self.off.requests_per_s


def rows(plan: Plan) -> Iterator[Row]:
    with (
        store_in(plan.directory) as store,
        site_of(3, plan, {}) as off,
        site_of(3, plan, with_backup(plan, store.settings())) as on,
    ):
        cut_s = on.until_saved(-math.inf)
        for name, shape in SHAPES.items():
            turns, count = [], plan.times(TURNS) * plan.turns
            # Large batches would fill the disk, so each of their turns has new topics.
            for repeats in [count] if shape.counts_requests else [1] * count:
                loads = off.load(shape), on.load(shape)
                for load in loads:
                    load.produce(TIMEOUT_S, _FIRST_BYTES)
                for _ in range(repeats):
                    turns.append(_turn(plan, store, (off, on), loads, cut_s))
                    cut_s = on.until_saved(cut_s)
                for load in loads:
                    load.delete_topic()
                for each in store.backup_objects():
                    (store.bucket / each).unlink(missing_ok=True)
            yield _row(name, turns, counts_requests=shape.counts_requests)


def _turn(plan: Plan, store: Store, sites: tuple[Site, Site], loads: tuple[Load, Load], cut_s: float) -> Turn:
    """The first site has no backup. `cut_s` is the time of an earlier cut."""
    every_s, (off, on) = interval_s(plan), sites
    lead_s = (TURN + MARGIN) * every_s
    os.sync()
    sleep_until(cut_s + every_s * math.ceil((time.monotonic() + lead_s - cut_s) / every_s) - lead_s)
    sample = loads[1].produce(TURN * every_s)
    before = time.monotonic(), on.cpu_s(), cpu_s(store.pid)
    on.until_saved(before[0])
    on.brokers.wait_until_idle()  # a merge follows its point
    waited_s, nodes_s, store_s = map(sub, (time.monotonic(), on.cpu_s(), cpu_s(store.pid)), before, strict=True)
    os.sync()
    without, usual_s = loads[0].produce(TURN * every_s), off.cpu_s()
    time.sleep(waited_s)  # what an idle cluster uses in that time is not the backup's work
    return Turn(without, sample, nodes_s - (off.cpu_s() - usual_s), store_s)


def _row(name: str, turns: list[Turn], *, counts_requests: bool) -> Row:
    field, unit = ("requests_per_s", "requests/s") if counts_requests else ("megabytes_per_s", "MB/s")
    rates = [median(getattr(getattr(each, side), field) for each in turns) for side in ("off", "charged")]
    losses = [100 * each.loss for each in turns]
    used_s = [
        median(getattr(each, what) * GIB / 1e6 / each.on.megabytes for each in turns)
        for what in ("writes_s", "backup_s", "store_s")
    ]
    cells = (
        name,
        unit,
        *[f"{each:,.0f}" for each in rates],
        f"{median(losses):.0f}",
        f"{min(losses):.0f} to {max(losses):.0f}",
        f"{100 * median(each.backup_share for each in turns):.1f}",
        *[f"{each:.2f}" for each in used_s],
    )
    return Row(cells, median(losses) <= 100 * LOSS_MAX)
