"""The measured programs: `python programs.py NAME ARGUMENT ...` ends stderr with its seconds of work and of start.

The measured installation runs this file, so it imports nothing from the benchmarks. Each program imports its client
itself, because an installation may lack the peer.
"""

from __future__ import annotations

import asyncio
import importlib
import os
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any, Final

HEADERS: Final[list[Any]] = [("trace", b"0123456789abcdef"), ("source", b"web")]
BURST: Final = 1_000
"""After this many records, a program lets its client work, waits for their acknowledgements, or commits."""


class Records:
    """What a program sends or reads. `outcomes` is `ignored`, `awaited`, `gathered` or `transactions`."""

    def __init__(self, servers: str, topic: str, count: str, value_bytes: str, outcomes: str) -> None:
        self.servers, self.topic, self.outcomes = servers, topic, outcomes
        self.count, self.value = int(count), bytes(int(value_bytes))
        self.keys = [b"customer-%d" % number for number in range(self.count)]
        self.unique_name = f"program-{os.getpid()}"

    def bursts(self) -> Iterator[list[bytes]]:
        return (self.keys[first : first + BURST] for first in range(0, self.count, BURST))


async def send(records: Records) -> None:
    from raftkafka.client import Producer

    topic, value = records.topic, records.value
    transactional_id = records.unique_name if records.outcomes == "transactions" else None
    async with Producer(records.servers, transactional_id=transactional_id) as producer:
        for burst in records.bursts():
            if transactional_id:
                async with producer.transaction():
                    for key in burst:
                        producer.send(topic, value, key=key, headers=HEADERS)
                continue
            futures = [producer.send(topic, value, key=key, headers=HEADERS) for key in burst]
            if records.outcomes == "gathered":
                await asyncio.gather(*futures)
            elif records.outcomes == "awaited":
                for each in futures:
                    await each
            else:
                await asyncio.sleep(0)
                await producer.ready()


def blocking_send(records: Records) -> None:
    from raftkafka.client import BlockingProducer

    topic, value = records.topic, records.value
    with BlockingProducer(records.servers) as producer:
        for burst in records.bursts():
            futures = [producer.send(topic, value, key=key, headers=HEADERS) for key in burst]
            if records.outcomes == "awaited":
                for each in futures:
                    each.result()


def peer_send(records: Records) -> None:
    import confluent_kafka

    def delivered(error: object, message: object) -> None:
        assert error is None, error

    topic, value, in_transactions = records.topic, records.value, records.outcomes == "transactions"
    identity = {"transactional.id": records.unique_name} if in_transactions else {}
    producer = confluent_kafka.Producer({"bootstrap.servers": records.servers, **identity})
    options: dict[str, Any] = {"on_delivery": delivered} if records.outcomes in ("awaited", "gathered") else {}
    producer.list_topics(topic)  # it could otherwise wait a second for the topic
    if in_transactions:
        producer.init_transactions()
    for burst in records.bursts():
        if in_transactions:
            producer.begin_transaction()
        for key in burst:
            producer.produce(topic, value, key=key, headers=HEADERS, **options)
        producer.poll(0)
        while len(producer) > 50 * BURST:  # its queue holds 100,000 records
            producer.poll(0.01)
        if in_transactions:
            producer.commit_transaction()
        elif options:
            producer.flush()
    assert producer.flush(60) == 0


async def read(records: Records) -> None:
    from raftkafka.client import Consumer

    left = records.count
    async with Consumer(records.servers, group_id=records.unique_name, auto_offset_reset="earliest") as consumer:
        consumer.subscribe([records.topic])
        async for record in consumer:
            _ = record.key, record.value, record.headers
            if not (left := left - 1):
                break


def peer_read(records: Records) -> None:
    import confluent_kafka

    settings = {"bootstrap.servers": records.servers, "group.id": records.unique_name, "auto.offset.reset": "earliest"}
    consumer, left = confluent_kafka.Consumer(settings), records.count
    consumer.subscribe([records.topic])
    while left:
        if (message := consumer.poll(1)) is not None:
            _ = message.key(), message.value(), message.headers()
            left -= 1
    consumer.close()


def peer_groups(servers: str) -> None:
    from confluent_kafka.admin import AdminClient

    admin = AdminClient({"bootstrap.servers": servers})
    for group in admin.list_consumer_groups().result().valid:
        print(group.group_id, group.state)


def rk(*arguments: str) -> None:
    from raftkafka.cli.main import main

    if code := main(list(arguments)):
        sys.exit(code)


class Imports:
    """Adds up the processor time of all imports from now on. `rk` makes most of them while it runs."""

    def __init__(self) -> None:
        self.used_s = 0.0
        self._machinery = vars(importlib.import_module("_frozen_importlib"))
        self._load: Any = self._machinery["_find_and_load"]
        self._machinery["_find_and_load"] = self._timed

    def _timed(self, *arguments: object, **options: object) -> object:
        self._machinery["_find_and_load"], began_s = self._load, time.thread_time()  # nested imports count once
        try:
            return self._load(*arguments, **options)
        finally:
            self.used_s += time.thread_time() - began_s
            self._machinery["_find_and_load"] = self._timed


def main(name: str, *given: str) -> None:
    program: Callable[..., Any] = globals()[name]
    arguments = given if program in (rk, peer_groups) else [Records(*given)]
    imports, began_s = Imports(), time.process_time()
    if asyncio.iscoroutine(result := program(*arguments)):
        asyncio.run(result)
    start_s = began_s + imports.used_s
    print(f"\n{time.process_time() - start_s} {start_s}", file=sys.stderr)


if __name__ == "__main__":
    main(*sys.argv[1:])
