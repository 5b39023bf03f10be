"""What a large backlog costs: the time to find or cancel one job, and a worker's memory."""

from __future__ import annotations

from typing import Final, NamedTuple

from benchmarks.processes import peak_resident_mb
from benchmarks.tasks.libraries import LIBRARIES
from benchmarks.tasks.running import output_of, worker_of

JOBS: Final = (50_000, 1_000_000)
SLOWEST_S: Final = 1.0
GROWTH_MAX: Final = 1.1
_THREADS: Final = 8


class Cost(NamedTuple):
    """The slowest of each call, and the most memory of a worker that has run all the jobs."""

    state_s: float
    cancel_s: float
    worker_mb: float


def cost_of(jobs: int) -> Cost:
    ours = LIBRARIES[0]
    with ours.server() as variables:
        state_s, cancel_s = map(float, output_of("with_backlog.py", variables, jobs).split())
        with worker_of(ours, variables, _THREADS) as worker:
            worker.mark()  # the first job
            worker.mark()  # the last
            return Cost(state_s, cancel_s, peak_resident_mb(worker.pid))


def report_backlogs(scale: float) -> bool:
    """Returns whether the targets are met."""
    sizes = [100 * max(1, round(each * scale / 100)) for each in JOBS]
    print(f"{'jobs':>10}", *[f"{name:>10}" for name in Cost._fields])
    costs = [cost_of(each) for each in sizes]
    for jobs, cost in zip(sizes, costs, strict=True):
        print(f"{jobs:10,}", *[f"{each:10.2f}" for each in cost])
    small, large = costs
    return max(large.state_s, large.cancel_s) < SLOWEST_S and large.worker_mb < GROWTH_MAX * small.worker_mb
