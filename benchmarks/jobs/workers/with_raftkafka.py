"""A worker with `ShareConsumer.run` and default settings."""

from __future__ import annotations

import asyncio
import os
import sys

from contract import on_stop, wait_for_start, work

from raftkafka.client import ShareConsumer


async def main(addresses: str, name: str) -> None:
    loop = asyncio.get_running_loop()
    consumer = ShareConsumer(addresses, group_id=name)
    wait_for_start()
    async with consumer:
        consumer.subscribe([name])
        on_stop(lambda: loop.call_soon_threadsafe(consumer.drain))
        await consumer.run(lambda record: work(record.value))
    os._exit(0)


asyncio.run(main(*sys.argv[1:]))
