"""`with_backlog.py JOBS` enqueues that many jobs, and as many for tomorrow. It prints the slowest `state` and `cancel`."""

import sys
import time
from datetime import timedelta

from with_raftkafka import empty

from raftkafka.tasks import Cancellation, JobState

STEPS = 5


def sample_of(task, jobs, backlog):
    """Enqueues the jobs. The first, the last and some between them stand for all."""
    ids = []
    for _ in range(STEPS):
        enqueued = task.enqueue_many([(backlog,)] * (jobs // STEPS))
        ids += [enqueued[0].id, enqueued[-1].id]
    return ids


def seconds_of(call, expected):
    began_s = time.monotonic()
    if (outcome := call()) is not expected:
        sys.exit(f"{call} has returned {outcome}, not {expected}")
    return time.monotonic() - began_s


def main(jobs):
    backlog = jobs - 2 * STEPS  # without the cancelled jobs
    expected = dict.fromkeys(sample_of(empty.using(delay=timedelta(days=1)), jobs, backlog), JobState.DELAYED)
    expected |= dict.fromkeys(sample_of(empty, jobs, backlog), JobState.WAITING)
    print(max(seconds_of(empty.job(each).state, state) for each, state in expected.items()))
    print(max(seconds_of(empty.job(each).cancel, Cancellation.CANCELLED) for each in expected))


if __name__ == "__main__":
    main(int(sys.argv[1]))
