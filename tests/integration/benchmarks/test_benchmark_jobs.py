"""The benchmark of slow jobs runs from end to end, at a small size. Times are not judged here."""

from __future__ import annotations

import sys
from dataclasses import replace

import pytest

from benchmarks.jobs.programs import CLIENTS
from benchmarks.jobs.queues import DELIVERIES_MAX, ShareQueue
from benchmarks.jobs.runs import Run, Workload
from benchmarks.jobs.table import results, rows_of
from benchmarks.queues.rabbitmq import MISSING

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(400)]

SMALL = Workload(jobs=80, workers=3, longest_ms=400)
CRASHES = (sys.executable, "-c", "print('ready', flush=True); input(); raise SystemExit('no such library')")


async def played(workload, form, command, cluster, directory):
    async with ShareQueue(directory.name, cluster.bootstrap.split(",")).created(partitions=1) as queue:
        run = Run(workload, form, queue, command, directory)
        async with run.loaded():
            for phase in (run.prepare, run.measure, run.check):
                await phase()
    return run.ledger


async def test_the_troubles_repeat_jobs_and_only_the_poison_job_gets_a_letter(shared_cluster, tmp_path):
    ledger = await played(SMALL, "troubled", CLIENTS["python"](), shared_cluster, tmp_path)
    assert ledger.failures() == []
    assert ledger.letters == ledger.poison != set()
    assert ledger.repeated > 0


async def test_a_worker_that_crashes_fails_the_run(shared_cluster, tmp_path):
    ledger = await played(replace(SMALL, is_backlog=True), "calm", CRASHES, shared_cluster, tmp_path)
    assert "no such library" in ledger.failures()[0]
    assert ledger.failures()[-1].startswith("missing jobs")


@pytest.mark.skipif(bool(MISSING), reason=MISSING or "")
@pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated")
async def test_rabbitmq_meets_the_same_troubles(tmp_path):
    [result] = [each async for each in results(rows_of(["troubled"], [], []), SMALL, 1, tmp_path)]
    assert result.misses == []
    assert result.ledger.poison_runs == DELIVERIES_MAX
