"""What `rk worker` does until it is drained: its jobs, in threads or in processes, and the ticks of cron."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial

from raftkafka.cli.commands.worker.pool import Pool
from raftkafka.client.share.consumer import ShareConsumer
from raftkafka.client.share.verdicts import Handler
from raftkafka.tasks.connection import client_settings
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.gate import Gate
from raftkafka.tasks.registry import REGISTRY, Entry
from raftkafka.tasks.running import describe_job, run_isolated, run_job


async def work(
    consumer: ShareConsumer,
    handler: Handler,
    topics: Sequence[str],
    pool: Pool,
    concurrency: int,
    gate: Gate,
    chore: Callable[[], Coroutine[object, None, None]],
    *,
    in_processes: bool,
) -> None:
    """`handler` is the user's function, or `run_job` for tasks. `chore` runs beside the jobs."""
    are_tasks = handler is run_job
    if not are_tasks:
        handler = pool.run if in_processes else handler
    elif in_processes:
        handler = partial(run_isolated, isolate=pool.run, gate=gate)
    else:
        handler = partial(run_job, isolate=pool.run, gate=gate)
    queues = filter(None, map(REGISTRY.periodic, topics)) if are_tasks else ()
    chores = [asyncio.create_task(each) for each in (*map(_tick, queues), gate.keep_sweeping(), chore())]
    try:
        await consumer.run(handler, concurrency=concurrency, describe=describe_job if are_tasks else None)
    finally:
        for each in chores:
            each.cancel()
        await asyncio.gather(pool.close(), *chores, return_exceptions=True)


async def _tick(periodic: Mapping[Entry, Cron]) -> None:
    from raftkafka.tasks.ticker import Ticker  # most workers need no transactions

    await Ticker(periodic, client_settings()).run()
