"""The processor time in which raftkafka and Apache Kafka decompress and check the batches of a librdkafka producer."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final

from benchmarks.comparison import both_brokers, compare, program, quotient
from benchmarks.figures import Figure
from benchmarks.scenarios.plan import Plan

MILLION: Final = 1_000_000
CODECS: Final = ("gzip", "snappy", "lz4", "zstd")
BATCH_BYTES: Final = {"16 KiB": 16 << 10, "1 MB": MILLION}
"""The default `batch.size` of the Java client and of librdkafka."""


async def run(plan: Plan) -> list[Figure]:
    return await asyncio.to_thread(_measure, plan)


def _measure(plan: Plan) -> list[Figure]:
    figures, count = [], plan.number(200_000)
    with both_brokers(plan.directory) as brokers:
        for broker in brokers:
            program(broker, "create", "compressed", 1)
        for codec in CODECS:
            for size, batch_bytes in BATCH_BYTES.items():
                clients = [each._replace(client={"compression.type": codec}) for each in brokers]
                runs = [partial(program, each, "documents", "compressed", count, batch_bytes) for each in clients]
                sides = compare(runs, brokers, plan.runs)
                spent = [[run.cpu_s * MILLION / count for run in side.runs] for side in sides]
                name = f"compression: processor time per million records, {codec}, batches of {size}"
                figures.append(quotient(name, "s", spent, target=1.0, lower_is_better=True, sides=sides))
    return figures
