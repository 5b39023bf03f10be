"""Empty tasks beside Celery and Dramatiq on Redis. The exit code is 1 if a ratio misses its target."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from statistics import median
from typing import Final, NamedTuple

from benchmarks.figures import percentile
from benchmarks.options import Options
from benchmarks.tasks.libraries import LIBRARIES, MISSING, PROGRAMS, Library, Variables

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
    given = parser.read(arguments)
    if MISSING is not None:
        sys.exit(f"this benchmark {MISSING}")
    runs = [[measured(each, given.scale) for each in LIBRARIES] for _ in range(given.runs)]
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
    return int(any(ratio < target for _, ratio, target in ratios))


def measured(library: Library, scale: float) -> Result:
    """The jobs of each measurement of `enqueue` are the backlog of a worker."""
    jobs, timed = 80 * max(1, round(JOBS * scale / 80)), max(2, round(TIMED_JOBS * scale))
    backlog, enqueue, worker = jobs + jobs // 10, [], []
    with library.server() as variables:
        for threads in THREADS:
            enqueue.append(jobs / float(_run(library, variables, "empty", jobs, threads, backlog)))
            with _worker(library, variables, threads) as mark:
                first_s, last_s = mark(), mark()
                worker.append((backlog - 1) / (last_s - first_s))
                if threads == THREADS[-1]:
                    _run(library, variables, "timed", timed + 1)
                    delays_s = sorted([mark() for _ in range(timed + 1)][1:])  # the first has waited for a connection
    return Result(*enqueue, *worker, 1000 * median(delays_s), 1000 * percentile(delays_s, 0.99))


def _run(library: Library, variables: Variables, *arguments: object) -> str:
    command = [sys.executable, library.program, *map(str, arguments)]
    return subprocess.check_output(command, cwd=PROGRAMS, env=os.environ | variables, text=True)


@contextmanager
def _worker(library: Library, variables: Variables, threads: int) -> Iterator[Callable[[], float]]:
    """Yields a function that waits for the next mark of the worker's tasks."""
    command = [sys.executable, *library.worker(threads).split()]
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen(command, cwd=PROGRAMS, env=os.environ | variables, **output) as process:
        said = []

        def mark() -> float:
            for line in process.stdout:
                if line.startswith("mark "):
                    return float(line.split()[1])
                said.append(line)
            raise SystemExit(f"the worker of {library.name} has ended:\n{''.join(said)}")

        try:
            yield mark
        finally:
            process.send_signal(signal.SIGTERM)
            process.communicate()


if __name__ == "__main__":
    sys.exit(main())
