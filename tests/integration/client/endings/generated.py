"""Programs that are drawn from a seed: they read orders, and send, commit, fail and catch errors in any nesting.

The file uses only public names, so that earlier releases run it too. `python generated.py SERVERS` reads a list of
`Program`s (see `drawing.py`) as JSON, runs them one after the other, and prints the events of each.
"""

from __future__ import annotations

import asyncio
import contextvars
import json
import logging
import sys
import threading
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from itertools import count
from types import SimpleNamespace

from raftkafka.client import Admin, ApiError, BlockingProducer, Consumer, Producer, TopicPartition

DELIVERIES = 6
"""A program stops after its handler, block or loop has received records so many times."""
HANGS_S = 60


class InvalidOrderError(Exception):
    pass


@dataclass
class Delivery:
    """What one call of a handler, one block or one round of a loop has received."""

    number: int
    records: list
    task: asyncio.Task | None
    transaction: int | None = None
    """The number of the transaction that its code has open."""


class Execution:
    """One run of a program. Each of the `events` is a list that begins with its kind.

    A step is a list of a method's name and its arguments. The method also gets the delivery that it works for, or None.
    """

    def __init__(self, program: SimpleNamespace, servers: str) -> None:
        self.program, self.servers = program, servers
        self.events: list[list] = []
        self.numbers = count()
        self.delivered = 0
        self.left_by_loop: Delivery | None = None
        self.spanning: int | None = None
        """The number of the open transaction that outlasts the deliveries."""

    async def main(self) -> None:
        program, servers = self.program, self.servers
        self.loop, self.task = asyncio.get_running_loop(), asyncio.current_task()
        self.one_transaction = asyncio.Lock()
        self.consumer = Consumer(
            servers,
            group_id=program.name,
            auto_offset_reset="earliest",
            enable_auto_commit=program.auto_commit_ms is not None,
            auto_commit_interval_ms=program.auto_commit_ms or 1,
            max_poll_records=program.size,
        )
        self.producer, self.admin = Producer(servers), Admin(servers)
        self.transactional = Producer(servers, transactional_id=program.name)
        async with AsyncExitStack() as stack:
            self.blocking = stack.enter_context(BlockingProducer(servers))
            clients = [self.consumer, self.producer, self.transactional]
            for each in (self.admin, *clients[:: 1 if program.stops_producers_first else -1]):
                await stack.enter_async_context(each)
            self.consumer.subscribe(["orders"])
            if program.commits_periodically:
                stack.callback(asyncio.create_task(self.commit_periodically()).cancel)
            if program.transactions == "spanning":
                await self.begin_spanning()
            while self.delivered < DELIVERIES:
                await self.take(program.around, None)
        self.events.append(["ends"])

    async def commit_periodically(self) -> None:
        while True:
            with suppress(ApiError):
                await self.consumer.commit()
            await asyncio.sleep(0.002)

    async def take(self, steps: list[list], delivery: Delivery | None) -> None:
        for name, *arguments in steps:
            await getattr(self, name)(delivery, *arguments)

    # Reading

    async def read(self, _) -> None:
        consumer, self.left_by_loop = self.consumer, None
        match self.program.reads:
            case "async for":
                async for record in consumer:
                    self.left_by_loop = delivery = await self.receive([record])
                    await self.take(self.program.body, delivery)
                    if self.delivered >= DELIVERIES or delivery.number == self.program.breaks_at:
                        break
                    self.left_by_loop = None
                    self.events.append(["returns", delivery.number])
            case "batch":
                async with consumer.batch(HANGS_S * 1000) as records:
                    await self.work(records)
            case "run":
                await consumer.run(self.handle, concurrency=self.program.concurrency)
            case "run in threads":
                await consumer.run(self.handle_in_thread, concurrency=self.program.concurrency)

    def handle_in_thread(self, record) -> None:
        asyncio.run_coroutine_threadsafe(self.handle(record), self.loop).result()

    async def handle(self, record) -> None:
        await self.work([record])
        if self.delivered >= DELIVERIES:
            self.consumer.drain()

    async def work(self, records: list) -> None:
        delivery = await self.receive(records)
        await self.take(self.program.body, delivery)
        self.events.append(["returns", delivery.number])

    async def receive(self, records: list) -> Delivery:
        task = None if self.program.reads == "run in threads" else asyncio.current_task()
        delivery = Delivery(self.delivered, records, task)
        self.delivered += 1
        self.events.append(["receives", delivery.number, [[each.partition, each.offset] for each in records]])
        return delivery

    # Exceptions

    async def fail(self, delivery: Delivery, number: int, kind: str) -> None:
        if delivery.number != number:
            return
        if kind == "error":
            raise InvalidOrderError
        if kind == "exit":
            sys.exit(3)
        self.task.cancel()
        await asyncio.sleep(HANGS_S)

    async def attempt(self, delivery, body: list, handler: list | None, raises_again: bool, cleanup: list) -> None:
        try:
            await self.take(body, delivery)
        except InvalidOrderError, ApiError:
            if handler is None:
                raise
            await self.take(handler, delivery)
            if raises_again:
                raise
        finally:
            await self.take(cleanup, delivery)

    # Sends

    async def send(self, delivery: Delivery, how: str, refused_at: int | None) -> None:
        """In an open transaction, the record is part of it. A refused record is lost, unless it is awaited."""
        transaction = self.spanning if delivery.transaction is None else delivery.transaction
        producer = self.producer if transaction is None else self.transactional
        topic, number = "refusing" if delivery.number == refused_at else "bills", next(self.numbers)
        if how == "beside the transaction":
            transaction = None

        def send(sender=producer):
            future = sender.send(topic, b"%d" % number, key=self.program.name.encode())
            self.events.append(["sends", delivery.number, number, transaction])
            return future

        async def send_in_task() -> None:
            send()

        def send_in_thread() -> None:
            if transaction is None:
                send(self.blocking)
            else:
                asyncio.run_coroutine_threadsafe(send_in_task(), self.loop).result()

        match how:
            case "awaited":
                future = send()
                try:
                    await future
                except ApiError:
                    self.events.append(["sees the failure", number])
                    raise
            case "in a task without context":
                await self.loop.create_task(send_in_task(), context=contextvars.Context())
            case "in to_thread":
                await asyncio.to_thread(send_in_thread)
            case "in an executor":
                await self.loop.run_in_executor(None, send_in_thread)
            case "in a thread that blocks the loop" if transaction is None:
                (thread := threading.Thread(target=send_in_thread)).start()
                thread.join()
            case "beside the transaction":
                send(self.producer)
            case _:
                send()

    # Commits

    async def commit(self, delivery: Delivery | None, how: str) -> None:
        async def commit_in_task() -> None:
            await consumer.commit()

        consumer, is_failing = self.consumer, sys.exception() is not None
        if how == "of offsets" and delivery is not None and not is_failing:
            self.events.append(["commits", delivery.number, None])
            await consumer.commit(
                {TopicPartition("orders", each.partition): each.offset + 1 for each in delivery.records}
            )
        elif how == "in a task":
            await asyncio.create_task(commit_in_task())
        elif how == "in a thread":
            await asyncio.to_thread(lambda: asyncio.run_coroutine_threadsafe(consumer.commit(), self.loop).result())
        else:
            current = delivery or self.left_by_loop
            if current is not None and current.task is asyncio.current_task() and not is_failing:
                self.events.append(["commits", current.number, None])
            await (asyncio.shield(consumer.commit()) if how == "shielded" else consumer.commit())

    async def look(self, _) -> None:
        """What the group has stored now is what a crash would leave."""
        stored = await self.admin.list_consumer_group_offsets(self.program.name)
        self.events.append(["looks", [[each.partition, place.offset] for each, place in stored.items()]])

    # Transactions

    async def transaction(self, delivery: Delivery, body: list) -> None:
        async with self.one_transaction, self.transactional.transaction():
            delivery.transaction = number = next(self.numbers)
            try:
                await self.take(body, delivery)
            finally:
                delivery.transaction = None
            self.events.append(["ends the transaction", number])

    async def send_positions(self, delivery: Delivery) -> None:
        number = self.spanning if delivery.transaction is None else delivery.transaction
        if number is not None and self.program.auto_commit_ms is None:
            kind = "commits" if sys.exception() is None else "commits while failing"
            self.events.append([kind, delivery.number, number])
            await self.transactional.transaction().send_positions(self.consumer)

    async def begin_spanning(self) -> None:
        await self.transactional.begin_transaction()
        self.spanning = next(self.numbers)

    async def end_spanning(self, delivery: Delivery, commits: list[int], aborts: int) -> None:
        if delivery.number == aborts:
            await self.transactional.abort_transaction()
        elif delivery.number in commits:
            self.events.append(["ends the transaction", self.spanning])
            with suppress(ApiError):
                await self.transactional.commit_transaction()
        else:
            return
        await self.begin_spanning()


def execute(program: SimpleNamespace, servers: str) -> list[list]:
    execution = Execution(program, servers)
    try:
        asyncio.run(execution.main())
    except (InvalidOrderError, ApiError, asyncio.CancelledError, SystemExit) as error:
        execution.events.append(["raises", type(error).__name__])
    return execution.events


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    print(json.dumps([execute(SimpleNamespace(**each), sys.argv[1]) for each in json.load(sys.stdin)]))
