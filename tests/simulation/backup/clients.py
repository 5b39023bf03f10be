"""The applications. Most of their work begins around a cut, so that few records meet it in many ways.

shop, till -> ledger-0 -> first -> middle -> second -> final      transactions, and two exactly-once copiers
           -> ledger-1 -> printer -> prints -> worker -> done     a plain consumer, and a share group
           -> states <- values and tombstones
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from itertools import count
from random import Random
from typing import Any, Final, NamedTuple

from raftkafka.client import ShareConsumer
from raftkafka.model.api import committed_offsets as api
from raftkafka.model.api import offsets
from raftkafka.model.api.backup_steps import CutStep
from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartition
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.record.build import encode_records
from raftkafka.record.iterate import Record
from tests.simulation.backup.copies import Copy, records_of
from tests.simulation.tiers.lines import batches_in
from tests.simulation.transactions.client import AbortableError, Client, FencedError, GaveUpError, Kind, Links
from tests.simulation.transactions.history import Outcome, TxnHistory
from tests.simulation.world import World


class Stage(NamedTuple):
    name: str
    input: str
    index: int
    output: str

    @property
    def group(self) -> str:
        return f"g-{self.name}"


LEDGER, STATES, SCRATCH = "ledger", "states", "scratch"
STAGES: Final = (Stage("first", LEDGER, 0, "middle"), Stage("second", "middle", 0, "final"))
PRINTER: Final = Stage("printer", LEDGER, 1, "prints")
WORKER: Final = Stage("worker", "prints", 0, "done")
TOPICS: Final = (LEDGER, STATES, SCRATCH, *[each.output for each in (*STAGES, PRINTER, WORKER)])
COMPACTED: Final = (STATES, OFFSETS_TOPIC)
KEYS: Final = 5
_FAILURES: Final = (FencedError, GaveUpError, AbortableError)


def transaction_of(value: bytes) -> bytes:
    return b"/".join(value.split(b"/")[:2])


def payload_of(value: bytes) -> bytes:
    return value.partition(b"<")[2]


class Transactor(Client):
    """Its transactions span topics."""

    def __init__(self, world: World, random: Random, name: str, version: int) -> None:
        kind = Kind(False, version)
        super().__init__(world, TxnHistory(), random, name=name, label=name, kind=kind)
        self._of_topics: dict[str, dict[int, int]] = defaultdict(dict)
        self._numbers = count()

    def _take(self, producer: tuple[int, int], *, by_init: bool) -> None:
        super()._take(producer, by_init=by_init)
        self._of_topics.clear()

    async def transact(
        self, rows: list[tuple[str, int, bytes]], *, commits: bool = True, read: tuple[str, int] | None = None
    ) -> bytes | None:
        """Its name, if it is committed. `read` is an offset in a first partition. Raises as `Client.run`."""
        number, added = next(self._numbers), defaultdict[str, set[int]](set)
        name, self._has_asked = b"%s/%d" % (self.name.encode(), number), self.kind.version >= 2
        try:
            for at, (topic, index, payload) in enumerate(rows):
                self.topic, self.keys = topic, KEYS * (topic == STATES)
                self._sequences, self._added = self._of_topics[topic], added[topic]
                await self._write(index, b"%s/%d<%s" % (name, at, payload))
                await asyncio.sleep(self.random.choice([0, 0, 0, 0.02, 0.3 * (read is None)]))
            if read is not None:
                self.topic = read[0]
                await self._commit_offset(read[1])
        except (AbortableError, GaveUpError) as error:
            self.world.tell(f"{self.name}: {self.producer} gets {error} in {self.topic}")
            commits = False
        await self._end(number, [], commits=commits, offset=False)
        return name if self.history.ended[-1].outcome is Outcome.COMMITTED else None


class Clients:
    """Those of one cluster. `transactions` and `finished` have what it has acknowledged, the latter with the time."""

    def __init__(self, world: World, random: Random) -> None:
        self.world, self.random = world, random
        self.is_working = True
        self.transactions: list[bytes] = []
        self.finished: dict[int, float] = {}
        self.written = self.read = 0
        self._moments: dict[CutStep | None, asyncio.Event] = defaultdict(asyncio.Event)

    def announce(self, step: CutStep | None) -> None:
        """A node has taken this step of a cut. None comes a little before the cut."""
        self._moments.pop(step, asyncio.Event()).set()

    def new_random(self) -> Random:
        return Random(self.random.getrandbits(64))

    def links(self) -> Links:
        return Links(self.world, Kind(False, 2), self.new_random())

    async def _pace(self, step: CutStep | None = None) -> bool:
        """Wait until about the next cut, or one of its steps. False if the work is over."""
        with suppress(TimeoutError):
            async with asyncio.timeout(self.random.uniform(0.4, 1.5)):
                await self._moments[step].wait()
        await asyncio.sleep(self.random.uniform(0, 0.1 if step is None else 0.01))
        return self.is_working

    # Requests

    async def ask(self, links: Links, topic: str, index: int, make: Callable[[dict[str, Any]], Any]) -> Any:
        """The leader's row for the partition, or None after a failure and a pause."""
        found = self.world.newest_image.topic_by_name(topic)
        if found is not None and (leader := found.partitions[index].leader) >= 0:
            with suppress(RaftKafkaError):
                rows = (await links.ask(leader, make({"topic_id": found.topic_id, "partition": index}))).partitions
                if rows and rows[0].error_code is ErrorCode.NONE:
                    return rows[0]
        await asyncio.sleep(0.2)
        return None

    async def write(self, links: Links, topic: str, rows: list[tuple[bytes | None, bytes | None]]) -> bool:
        batch = encode_records([(*each, self.world.client_clock.now_ms(), ()) for each in rows])

        def request(place: dict[str, Any]) -> Produce:
            return Produce(
                acks=-1, timeout_ms=1_000, partitions=(ProducePartition(**place, records=memoryview(batch)),)
            )

        is_written = await self.ask(links, topic, 0, request) is not None
        self.written += len(rows) * is_written
        return is_written

    async def fetch(self, links: Links, topic: str, index: int, offset: int, **options: int) -> Any:
        return await self.ask(
            links, topic, index, lambda it: Fetch(partitions=(FetchPartition(**it, fetch_offset=offset),), **options)
        )

    async def read_log(self, links: Links, topic: str, index: int = 0) -> Copy:
        def earliest(place: dict[str, Any]) -> offsets.ListOffsets:
            return offsets.ListOffsets(partitions=(offsets.ListOffsetsPartition(**place, timestamp=offsets.EARLIEST),))

        while True:
            if (row := await self.ask(links, topic, index, earliest)) is None:
                continue
            start = end = row.offset
            batches = []
            while (row := await self.fetch(links, topic, index, end, max_wait_ms=0)) is not None:
                batches += batches_in(row.records)
                end = batches[-1].end if batches else end
                if end >= row.high_watermark == row.last_stable_offset:
                    return Copy(start, end, batches)
                await asyncio.sleep(0.05 * (not row.records))

    async def _poll(self, links: Links, stage: Stage, position: int) -> tuple[list[Record], int, bool]:
        """The committed records, the next position, and whether that is the end of the log."""
        wait_ms = 1_000 if self.is_working else 0
        row = await self.fetch(
            links, stage.input, stage.index, position, isolation_level=READ_COMMITTED, max_wait_ms=wait_ms
        )
        batches = [] if row is None else list(batches_in(row.records))
        found = [it for each in batches if not each.header.is_control for it in records_of(each.raw)]
        end, self.read = batches[-1].end if batches else position, self.read + len(found)
        return [each for each in found if each.offset >= position], end, row is not None and end >= row.high_watermark

    async def _ask_group(self, links: Links, group: str, request: Any) -> Any:
        with suppress(RaftKafkaError):
            if (node_id := await links.coordinator(group, KEY_TYPE_GROUP)) >= 0:
                return await links.ask(node_id, request)
        return None

    async def position(self, links: Links, group: str, topic: str, index: int) -> int:
        """The committed offset, or -1."""
        wanted = api.OffsetFetchGroup(group_id=group, topics=(api.OffsetFetchTopic(name=topic, partitions=(index,)),))
        while True:
            answer = await self._ask_group(links, group, api.OffsetFetch(groups=(wanted,), require_stable=True))
            for each in answer.groups[0].topics if answer and answer.groups[0].error_code is ErrorCode.NONE else ():
                if each.partitions[0].error_code is ErrorCode.NONE:
                    return each.partitions[0].committed_offset
            await asyncio.sleep(0.1)

    # Applications

    async def trade(self, name: str, version: int) -> None:
        random, client = self.random, Transactor(self.world, self.new_random(), name, version)
        while await self._pace() if client.history.given else self.is_working:
            places = random.sample([(LEDGER, 0), (LEDGER, 1), (STATES, 0)], k=random.choice([2, 2, 3]))
            try:
                if client.producer[0] < 0:
                    await client.init()
                if done := await client.transact([(*it, b"") for it in places], commits=random.random() < 0.8):
                    self.transactions.append(done)
                    self.written += len(places)
            except _FAILURES:
                client.producer = (-1, -1)

    async def copy(self, stage: Stage, *, until_end: bool = False) -> None:
        links, position = self.links(), None
        client = Transactor(self.world, self.new_random(), stage.name, self.random.randint(1, 2))
        while until_end or self.is_working:
            try:
                if position is None:
                    client.producer = (-1, -1)
                    await client.init()
                    position = max(0, await self.position(links, stage.group, stage.input, 0))
                records, position, is_at_end = await self._poll(links, stage, position)
                if records and (until_end or self.random.random() < 0.5 or await self._pace()):
                    rows = [(stage.output, 0, each.value) for each in records]
                    done = await client.transact(rows, read=(stage.input, position))
                    self.transactions += [done] if done else []
                    position = position if done else None
                    await asyncio.sleep(0.2 * (done is None))
                elif until_end and is_at_end:
                    return
                else:
                    await asyncio.sleep(0.1 * until_end)
            except _FAILURES:
                position = None

    async def print(self) -> None:
        """At least once: the offset is committed after the output is acknowledged."""
        links, position = self.links(), 0
        while self.is_working:
            records, end, _ = await self._poll(links, PRINTER, position)
            if not records:
                position = end
            elif await self._pace(CutStep.OFFSETS) and await self.write(
                links, PRINTER.output, [(None, b"<" + records[0].value)]
            ):
                position = records[0].offset + 1
                row = api.OffsetCommitPartition(partition=PRINTER.index, committed_offset=position)
                topics = (api.OffsetCommitTopic(name=PRINTER.input, partitions=(row,)),)
                await self._ask_group(links, PRINTER.group, api.OffsetCommit(group_id=PRINTER.group, topics=topics))

    async def work(self) -> None:
        timeouts = {"request_timeout_ms": 1_500, "connect_timeout_ms": 500, "metadata_max_age_ms": 2_000}
        links, options = self.links(), {"group_id": WORKER.group, "busy_poll_us": 0, "random": self.new_random()}
        consumer = ShareConsumer(self.world.bootstrap, **options, **timeouts)
        await consumer.start()
        consumer.subscribe([WORKER.input])
        while self.is_working:
            with suppress(RaftKafkaError):
                if records := await consumer.poll(1_000):
                    await self._pace(CutStep.OFFSETS)
                    while not await self.write(links, WORKER.output, [(None, b"<" + it.value) for it in records]):
                        pass
                    for each in records:
                        consumer.acknowledge(each)
                    await consumer.commit()
                    self.finished = (
                        dict.fromkeys([each.offset for each in records], self.world.loop.now) | self.finished
                    )
            await asyncio.sleep(0.01)
        await consumer.stop()

    async def keep_states(self) -> None:
        """A key with a high number is seldom written, so a lost tombstone or value is not soon covered up."""
        random, links, numbers = self.random, self.links(), count()
        while self.is_working:
            keys = [b"%d" % random.randrange(random.choice([KEYS, 4 * KEYS])) for _ in range(random.randint(2, 4))]
            rows = [(it, None if random.random() < 0.35 else b"%d" % next(numbers) + b"." * 250) for it in keys]
            await self.write(links, STATES, rows)
            await asyncio.sleep(random.expovariate(3))

    async def scribble(self) -> None:
        links, numbers = self.links(), count()
        while await self._pace():
            await self.write(links, SCRATCH, [(None, b"%d" % next(numbers) + b"." * self.random.choice([0, 100, 900]))])
