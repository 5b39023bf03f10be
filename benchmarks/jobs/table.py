"""Starts both clusters, plays a run for each row, and judges the rows."""

from __future__ import annotations

import asyncio
import os
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.jobs.ledger import Ledger, listed
from benchmarks.jobs.programs import CLIENTS, pika_worker
from benchmarks.jobs.queues import NODES, QuorumQueue, ShareQueue
from benchmarks.jobs.runs import Run, Workload
from benchmarks.nodes import all_ready, bootstrap, cluster
from benchmarks.processes import cpu_s
from benchmarks.queues.rabbitmq import rabbitmq_cluster

RATIO_MAX: Final = 1.1
_TAIL_JOBS: Final = 6
HEADING: Final = (
    "| form | queue | worker | time, s | ratio | jobs per worker | repeated runs | poison runs | dead letters | verdict |\n"
    "|---|---|---|---|---|---|---|---|---|---|"
)


class Row(NamedTuple):
    """RabbitMQ's rows have no partitions."""

    form: str
    client: str = "pika"
    partitions: int | None = None


class Result(NamedTuple):
    """`peer_s` is RabbitMQ's time in the same form."""

    row: Row
    ledger: Ledger
    seconds: float
    peer_s: float

    @property
    def misses(self) -> list[str]:
        is_slow = self.seconds > RATIO_MAX * self.peer_s
        return self.ledger.failures() or ([f"over {RATIO_MAX} times RabbitMQ's time"] if is_slow else [])

    def tail(self) -> str:
        """Shows whether a slow row waited for a few jobs, or was slow throughout."""
        ledger = self.ledger
        ends = [
            f"{'poison' if number in ledger.poison else number} at {self.seconds - before_s:.1f} s"
            for number, before_s in ledger.latest(_TAIL_JOBS)
        ]
        return f"the last jobs: {', '.join(ends)}"

    def line(self) -> str:
        row, ledger = self.row, self.ledger
        cells = (
            row.form,
            "RabbitMQ" if row.partitions is None else f"{row.partitions} partition{'s' * (row.partitions > 1)}",
            row.client,
            f"{self.seconds:.1f}",
            f"{self.seconds / self.peer_s:.3f}" if ledger.is_complete and self.peer_s else "",
            f"{min(ledger.finished_by_slot)} to {max(ledger.finished_by_slot)}",
            ledger.repeated,
            ledger.poison_runs,
            "the poison job" if ledger.letters and ledger.letters == ledger.poison else listed(ledger.letters),
            "FAILED: " * bool(ledger.failures()) + "; ".join(self.misses) or "ok",
        )
        return f"| {' | '.join(map(str, cells))} |"


def rows_of(forms: Sequence[str], clients: Sequence[str], partitions: Sequence[int]) -> list[Row]:
    """RabbitMQ is the first in each form."""
    ours = [(client, count) for client in clients for count in partitions]
    return list(dict.fromkeys(Row(form, *each) for form in forms for each in [(), *ours]))


async def results(rows: Sequence[Row], workload: Workload, at_once: int, parent: Path | None) -> AsyncIterator[Result]:
    """`at_once` rows run side by side, each with its own queue and workers."""
    commands = {name: CLIENTS.get(name, pika_worker)() for name in {row.client for row in rows}}
    peer_s: dict[str, float] = {}
    async with AsyncExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="raftkafka-jobs-", dir=parent)))
        rabbits = running.enter_context(rabbitmq_cluster(directory, NODES))
        await all_ready(nodes := running.enter_context(cluster(NODES, parent=directory)))
        ours, theirs = bootstrap(nodes).split(","), [each.bootstrap for each in rabbits]
        pids = {"raftkafka": [each.pid for each in nodes], "RabbitMQ": [each.pid for each in rabbits]}
        for first in range(0, len(rows), at_once):
            runs: dict[Row, Run] = {}
            async with AsyncExitStack() as playing:
                for at, row in enumerate(rows[first : first + at_once], first):
                    if row.partitions is None:
                        queue = await playing.enter_async_context(QuorumQueue(f"jobs-{at}", theirs).created())
                    else:
                        queue = await playing.enter_async_context(
                            ShareQueue(f"jobs-{at}", ours).created(row.partitions)
                        )
                    runs[row] = Run(workload, row.form, queue, commands[row.client], directory)
                await _play(list(runs.values()), playing, pids)
            for row, run in runs.items():
                yield Result(row, run.ledger, run.seconds, peer_s.setdefault(row.form, run.seconds))


async def _play(runs: Sequence[Run], playing: AsyncExitStack, pids: Mapping[str, Sequence[int]]) -> None:
    """Each phase ends for all runs before the next begins, so that no run's preparation delays another's jobs."""
    phases = {
        "loading the workers": lambda run: playing.enter_async_context(run.loaded()),
        "preparing": Run.prepare,
        "doing the jobs": Run.measure,
        "checking": Run.check,
    }
    for name, phase in phases.items():
        began_s, used_s = time.monotonic(), {broker: sum(map(cpu_s, each)) for broker, each in pids.items()}
        async with asyncio.TaskGroup() as group:
            for run in runs:
                group.create_task(phase(run))
        took_s = time.monotonic() - began_s
        cores = [f"{broker} {(sum(map(cpu_s, each)) - used_s[broker]) / took_s:.2f}" for broker, each in pids.items()]
        print(f"{name}: {took_s:.0f} s; cores: {', '.join(cores)}; load: {os.getloadavg()[0]:.1f}", file=sys.stderr)
