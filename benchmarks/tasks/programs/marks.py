"""What the tasks of every library do, and how the benchmark enqueues them. It runs in their processes."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count

PAUSE_S = 0.01
_done = count(1)


def count_job(of):
    """Prints the time at the first and at the last of a backlog's jobs."""
    if next(_done) in (1, of):
        os.write(1, f"mark {time.monotonic()}\n".encode())


def note_delay(enqueued_s):
    os.write(1, f"mark {time.monotonic() - enqueued_s}\n".encode())


def main(enqueue_empty, enqueue_timed):
    """`empty JOBS THREADS OF` prints the seconds that the jobs took to enqueue. `timed JOBS` enqueues at a slow pace."""
    kind, jobs, *rest = sys.argv[1], *map(int, sys.argv[2:])
    if kind == "timed":
        for _ in range(jobs):
            enqueue_timed(time.monotonic())
            time.sleep(PAUSE_S)
        return
    threads, of = rest

    def enqueue(times):
        for _ in range(times):
            enqueue_empty(of)

    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(enqueue, [jobs // 10 // threads] * threads))  # connections, and a warm-up
        began_s = time.monotonic()
        list(pool.map(enqueue, [jobs // threads] * threads))
        print(time.monotonic() - began_s)
