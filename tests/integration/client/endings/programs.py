"""A program that reads orders and sends a bill for each, in every style of the client's guide.

`python -m tests.integration.client.endings.programs` forks a program for
each line of stdin (a `Life` as JSON), and prints its exit code. A fork starts ten times faster than an interpreter.
"""

from __future__ import annotations

import asyncio
import json
import logging
import os
import signal
import sys
import threading
import time
from contextlib import suppress
from dataclasses import dataclass

from raftkafka import client
from raftkafka.client import Consumer, ConsumerRebalanceListener, Producer, ShareConsumer

ORDERS = 6
STEPS = 2 * ORDERS + 1
"""One before and one after each send, and one after the last order."""
HANGS_S = 100


class MalformedOrderError(Exception):
    pass


@dataclass
class Life:
    """One run of a program. `name` is its group, and the key of its bills. It meets its `end` at step number `step`."""

    servers: str
    name: str
    style: str
    end: str
    step: int
    delay_s: float
    """Of the ends that come from outside, so that they also hit the client's own code."""
    waits: bool
    """Whether the program lets the event loop run at each step."""
    linger_ms: int
    commit_interval_ms: int
    max_poll_records: int

    @property
    def may_hang(self) -> bool:
        """The exception of a signal handler may tear any code, and asyncio may lose a task's wake-up by it. Such a
        program is killed, as a supervisor would do.
        """
        return self.end == "sigterm-exits"


class Program:
    def __init__(self, life: Life) -> None:
        self.life = life
        self.steps = self.billed = 0
        self.is_done = False
        self.lock = threading.Lock()

    async def main(self) -> None:
        self.loop, self.task = asyncio.get_running_loop(), asyncio.current_task()
        self.reader = self.task
        if self.life.end == "sigterm-cancels":
            self.loop.add_signal_handler(signal.SIGTERM, self.task.cancel)
        elif self.life.end == "sigterm-exits":
            signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
        await getattr(self, self.life.style)()

    def consumer(self, **settings) -> Consumer:
        life = self.life
        self.source = Consumer(
            life.servers,
            group_id=life.name,
            auto_offset_reset="earliest",
            auto_commit_interval_ms=life.commit_interval_ms,
            max_poll_records=life.max_poll_records,
            **settings,
        )
        return self.source

    def producer(self, **settings) -> Producer:
        return Producer(self.life.servers, linger_ms=self.life.linger_ms, **settings)

    # Ends

    def meet_end(self) -> bool:
        """Take a step. Returns whether the program must wait for an end that is on its way."""
        with self.lock:
            step, self.steps = self.steps, self.steps + 1
        if step != self.life.step:
            return False
        match self.life.end:
            case "exception":
                raise MalformedOrderError
            case "exit":
                sys.exit(0)
            case "good-order":
                self.is_done = True
                return False
            case "cancellation":
                self.loop.call_soon_threadsafe(self.task.cancel)
            case "cancelled-reader":
                self.loop.call_soon_threadsafe(self.reader.cancel)
            case "exit-elsewhere":
                self.loop.call_soon_threadsafe(sys.exit)
            case "stop-elsewhere":
                stopping = asyncio.run_coroutine_threadsafe(self.source.stop(), self.loop)
                stopping.add_done_callback(lambda _: self.loop.call_soon_threadsafe(self.task.cancel))
            case name:
                number = signal.Signals[name.partition("-")[0].upper()]
                threading.Timer(self.life.delay_s, os.kill, (os.getpid(), number)).start()
                return not self.life.delay_s
        return True

    async def step(self) -> None:
        if self.meet_end():
            await asyncio.sleep(HANGS_S)
        elif self.life.waits:
            await asyncio.sleep(0.002)

    async def bill(self, producer, record, *, topic="bills", awaited=False) -> None:
        await self.step()
        sent = producer.send(topic, record.value, key=self.life.name.encode())
        await self.step()
        if awaited:
            await sent
        if self.count():
            await self.step()

    def bill_in_thread(self, producer, record) -> None:
        for step in range(3):
            if step == 1:
                producer.send("bills", record.value, key=self.life.name.encode())
            if (step < 2 or self.count()) and self.meet_end():
                time.sleep(HANGS_S)

    def count(self) -> bool:
        with self.lock:
            self.billed += 1
            self.is_done = self.is_done or self.billed == ORDERS
            return self.billed == ORDERS

    # Ways to read

    async def iterate(self, consumer, producer) -> None:
        async for record in consumer:
            await self.bill(producer, record)
            if self.is_done:
                await consumer.commit()
                break

    async def poll(self, consumer, producer, **how) -> None:
        for records in (await asyncio.wait_for(consumer.poll(timeout_ms=1000), HANGS_S)).values():
            for record in records:
                await self.bill(producer, record, **how)

    # Styles

    async def async_for(self) -> None:
        async with self.consumer() as consumer, self.producer() as producer:
            consumer.subscribe(["orders"])
            await self.iterate(consumer, producer)

    async def producer_first(self) -> None:
        async with self.producer() as producer, self.consumer() as consumer:
            consumer.subscribe(["orders"])
            while not self.is_done:
                await self.poll(consumer, producer)

    async def stop_in_finally(self) -> None:
        consumer, producer = self.consumer(), self.producer()
        await consumer.start()
        await producer.start()
        try:
            consumer.subscribe(["orders"])
            while not self.is_done:
                await self.poll(consumer, producer)
            await consumer.commit()  # `gather` stops the consumer in another task, which leaves out the last poll
        finally:
            await asyncio.gather(consumer.stop(), producer.stop())

    async def background_task(self) -> None:
        async def read() -> None:
            with suppress(asyncio.CancelledError):
                while not self.is_done:
                    await self.poll(consumer, producer)

        async with self.consumer() as consumer, self.producer() as producer:
            consumer.subscribe(["orders"])
            self.reader = asyncio.create_task(read())
            await asyncio.wait([self.reader])

    async def manual_commit(self) -> None:
        class CommitFirst(ConsumerRebalanceListener):
            async def on_partitions_revoked(self, partitions) -> None:
                await consumer.commit()

        async with self.consumer(enable_auto_commit=False) as consumer, self.producer() as producer:
            consumer.subscribe(["orders"], listener=CommitFirst())
            try:
                while not self.is_done:
                    await self.poll(consumer, producer)
                    await consumer.commit()
            finally:
                if consumer.assignment():
                    await consumer.commit()

    async def transaction(self) -> None:
        reader = self.consumer(enable_auto_commit=False, isolation_level="read_committed")
        async with reader, self.producer(transactional_id="billing") as producer:
            reader.subscribe(["orders"])
            while not self.is_done:
                async with producer.transaction() as transaction:
                    await self.poll(reader, producer, topic="atomic-bills")
                    await transaction.send_positions(reader)

    async def batch(self) -> None:
        async with self.consumer() as consumer, self.producer() as producer:
            consumer.subscribe(["orders"])
            while not self.is_done:
                async with consumer.batch() as records:
                    for record in records:
                        await self.bill(producer, record)

    async def batch_commit(self) -> None:
        """It commits within the block, and automatically too."""
        async with self.consumer() as consumer, self.producer() as producer:
            consumer.subscribe(["orders"])
            while not self.is_done:
                async with consumer.batch() as records:
                    for record in records:
                        await self.bill(producer, record)
                    await consumer.commit()

    async def run_commit(self) -> None:
        """Each handler commits while the other is at work."""

        async def handle(record) -> None:
            await self.bill(producer, record)
            await consumer.commit()
            if self.is_done:
                consumer.drain()

        async with self.consumer() as consumer, self.producer() as producer:
            consumer.subscribe(["orders"])
            await consumer.run(handle, concurrency=2)

    async def run_transaction(self) -> None:
        async def handle(record) -> None:
            async with one_at_a_time, producer.transaction() as transaction:
                await self.bill(producer, record, topic="atomic-bills")
                await transaction.send_positions(reader)
            if self.is_done:
                reader.drain()

        reader, one_at_a_time = self.consumer(enable_auto_commit=False), asyncio.Lock()
        async with reader, self.producer(transactional_id="billing") as producer:
            reader.subscribe(["orders"])
            await reader.run(handle, concurrency=2)

    async def run_coroutines(self) -> None:
        async def handle(record) -> None:
            await self.bill(producer, record)
            if self.is_done:
                consumer.drain()

        async with self.consumer() as consumer, self.producer() as producer:
            consumer.subscribe(["orders"])
            await consumer.run(handle, concurrency=2)

    async def run_threads(self) -> None:
        def handle(record) -> None:
            self.bill_in_thread(producer, record)
            if self.is_done:
                consumer.drain()

        producer = client.BlockingProducer(self.life.servers, linger_ms=self.life.linger_ms)
        async with self.consumer() as consumer:
            consumer.subscribe(["orders"])
            await consumer.run(handle, concurrency=2)

    async def worker(self) -> None:
        async def handle(record) -> None:
            await self.bill(producer, record, awaited=True)
            if self.is_done:
                consumer.drain()

        self.source = ShareConsumer(self.life.servers, group_id=self.life.name)
        async with Producer(self.life.servers) as producer, self.source as consumer:
            consumer.subscribe(["orders"])
            if self.life.end in (
                "exception",
                "cancelled-reader",
            ):  # the worker survives them, and would wait for a retry
                self.loop.call_later(0.3, consumer.drain)
            await consumer.run(handle, concurrency=2)


def live(life: Life) -> None:
    logging.disable(logging.CRITICAL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.alarm(5 if life.may_hang else HANGS_S // 2)
    with suppress(MalformedOrderError, asyncio.CancelledError, KeyboardInterrupt):
        asyncio.run(Program(life).main())


def serve() -> None:
    for name in client.__all__:
        getattr(client, name)
    Consumer(group_id="imports")
    while line := sys.stdin.readline():
        if not (child := os.fork()):
            live(Life(**json.loads(line)))
            return  # through the interpreter's own exit
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)


if __name__ == "__main__":
    serve()
