"""The Python client's workloads: client.py WORKLOAD BOOTSTRAP

Each installation runs this file with its own interpreter, so it uses only the public client. For each line of input it
works for that many seconds, and prints the number of operations and the time that they took.
"""

from __future__ import annotations

import asyncio
import sys
import time
from typing import Final

import uvloop

from raftkafka.client import Admin, Producer

PARTITIONS: Final = 12
VALUE: Final = bytes(100)


async def _one_record(producer: Producer, topic: str) -> int:
    await producer.send_and_wait(topic, VALUE, partition=0)
    return 1


async def _many_records(producer: Producer, topic: str) -> int:
    await producer.ready()
    for _ in range(5_000):
        last = producer.send(topic, VALUE)
    await last
    return 5_000


async def _transaction(producer: Producer, topic: str) -> int:
    async with producer.transaction():
        for _ in range(3):
            await asyncio.gather(*[producer.send(topic, VALUE, partition=each) for each in range(PARTITIONS)])
    return 1


WORKLOADS: Final = {"round-trips": _one_record, "records": _many_records, "transactions": _transaction}


async def main(name: str, bootstrap: str) -> None:
    step = WORKLOADS[name]
    async with Admin(bootstrap) as admin:
        await admin.create_topic(name, num_partitions=PARTITIONS)
        async with Producer(bootstrap, transactional_id=name if step is _transaction else None) as producer:
            while line := await asyncio.to_thread(sys.stdin.readline):
                count, began = 0, time.perf_counter()
                while time.perf_counter() - began < float(line):
                    count += await step(producer, name)
                await producer.flush()
                print(count, time.perf_counter() - began, flush=True)
        await admin.delete_topics([name])


if __name__ == "__main__":
    uvloop.run(main(*sys.argv[1:]))
