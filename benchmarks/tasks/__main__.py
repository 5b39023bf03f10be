"""Empty tasks beside Celery and Dramatiq on Redis, and a large backlog. The exit code is 1 if a target is missed."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import partial
from statistics import median
from typing import Final, NamedTuple

from benchmarks.figures import percentile
from benchmarks.options import Options
from benchmarks.tasks.backlog import report_backlogs
from benchmarks.tasks.libraries import LIBRARIES, MISSING, Library
from benchmarks.tasks.running import output_of, worker_of

THREADS: Final = (1, 8)
JOBS: Final = 4_000
TIMED_JOBS: Final = 200
ENQUEUE_TARGET: Final = 1.0
WORKER_TARGET: Final = 4.0


class Result(NamedTuple):
    """Jobs a second, by the number of threads; and the time from `enqueue` to the start."""

    enqueue_1: float
    enqueue_8: float
    worker_1: float
    worker_8: float
    median_ms: float
    p99_ms: float


def main(arguments: Sequence[str] | None = None) -> int:
    parser = Options("tasks", __doc__)
    parser.add_runs(3)
    parser.add_scale()
    parser.add_only(("peers", "backlog"))
    given = parser.read(arguments)
    parts = {"peers": partial(report_peers, given.runs), "backlog": report_backlogs}
    are_met = [parts[each](given.scale) for each in given.only]
    return 0 if all(are_met) else 1


def report_peers(turns: int, scale: float) -> bool:
    """Returns whether the targets are met."""
    if MISSING is not None:
        sys.exit(f"this benchmark {MISSING}")
    runs = [[measured(each, scale) for each in LIBRARIES] for _ in range(turns)]
    results = [Result(*map(median, zip(*each, strict=True))) for each in zip(*runs, strict=True)]
    print(f"{'':10}{'synced':>7}", *[f"{name:>10}" for name in Result._fields])
    for library, result in zip(LIBRARIES, results, strict=True):
        cells = [*[f"{each:10,.0f}" for each in result[:4]], *[f"{each:10.1f}" for each in result[4:]]]
        print(f"{library.name:10}{'yes' if library.is_synced else 'no':>7}", *cells)
    ours, *peers = results
    synced = [result for library, result in zip(LIBRARIES[1:], peers, strict=True) if library.is_synced]
    ratios = [
        ("enqueue from 1 thread", ours.enqueue_1 / max(each.enqueue_1 for each in synced), ENQUEUE_TARGET),
        ("enqueue from 8 threads", ours.enqueue_8 / max(each.enqueue_8 for each in synced), ENQUEUE_TARGET),
        ("a worker", max(ours[2:4]) / max(max(each[2:4]) for each in peers), WORKER_TARGET),
    ]
    for name, ratio, target in ratios:
        print(f"{name}: {ratio:.2f} times the best peer, with a target of {target:g}")
    return all(ratio >= target for _, ratio, target in ratios)


def measured(library: Library, scale: float) -> Result:
    """The jobs of each measurement of `enqueue` are the backlog of a worker."""
    jobs, timed = 80 * max(1, round(JOBS * scale / 80)), max(2, round(TIMED_JOBS * scale))
    backlog, enqueue, worker = jobs + jobs // 10, [], []
    with library.server() as variables:
        for threads in THREADS:
            enqueue.append(jobs / float(output_of(library.program, variables, "empty", jobs, threads, backlog)))
            with worker_of(library, variables, threads) as running:
                first_s, last_s = running.mark(), running.mark()
                worker.append((backlog - 1) / (last_s - first_s))
                if threads == THREADS[-1]:
                    output_of(library.program, variables, "timed", timed + 1)
                    delays_s = sorted(
                        [running.mark() for _ in range(timed + 1)][1:]
                    )  # the first has waited for a connection
    return Result(*enqueue, *worker, 1000 * median(delays_s), 1000 * percentile(delays_s, 0.99))


if __name__ == "__main__":
    sys.exit(main())
