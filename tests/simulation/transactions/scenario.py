"""One seed: transactional clients of both protocols and versions, `read_committed` consumers, and all faults.

`python -m tests.simulation --scenario transactions` runs many seeds.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import defaultdict
from random import Random
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.client import ApiError, Consumer, TopicPartition
from raftkafka.model.api.committed_offsets import OffsetFetch, OffsetFetchGroup
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.errors import CorruptionError, ErrorCode, RaftKafkaError
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_records
from raftkafka.record.markers import read_marker
from raftkafka.settings.values import GroupSettings, LogSettings, ReplicaSettings, TransactionSettings
from raftkafka.storage.batches import shape_at
from raftkafka.storage.producers.state import note_batch
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.producers import ProducerTable
from tests.simulation import kafka_protocol
from tests.simulation.health import unsettled
from tests.simulation.moves import Moves, Reassignments
from tests.simulation.run import Feature, Run, Scenario, Tally, configure, until_none
from tests.simulation.storm import Storm
from tests.simulation.transactions import checks
from tests.simulation.transactions.client import (
    PARTITIONS,
    TIMEOUT_MS,
    TOPIC,
    AbortableError,
    Client,
    FencedError,
    GaveUpError,
    Kind,
    Links,
)
from tests.simulation.transactions.history import MarkerSeen, OffsetSeen, Scanned, Seen, StableOffset, TxnHistory
from tests.simulation.workload import create_topic
from tests.simulation.world import World

ABORT_INTERVAL_MS: Final = 500
ENDED_WITHIN_S: Final = TIMEOUT_MS / 1000 + ABORT_INTERVAL_MS / 1000 + 10
"""T3: after the last fault every transaction has its markers within this time."""
STOP_S: Final = 60.0
LOOK_S: Final = 0.1


def make_world(seed: int, random: Random) -> World:
    return World(
        seed=seed,
        log=LogSettings(
            min_insync_replicas=2,
            segment_bytes=random.choice([2 << 10, 16 << 10, 1 << 20]),
            index_interval_bytes=200,
            cleaner_backoff_ms=1_000,
        ),
        replica=ReplicaSettings(
            lag_time_max_ms=random.choice([1_000, 3_000]), fetch_wait_max_ms=random.choice([100, 500])
        ),
        groups=GroupSettings(offsets_topic_num_partitions=1, offsets_topic_segment_bytes=random.choice([2, 64]) << 10),
    )


class Transactions(Feature):
    """Producers with the ids `names`, one with the id `ghost` that leaves transactions open, and their readers."""

    names: tuple[str, ...] = ("shop", "bank", "till")
    ghost = "ghost"

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        for node in self.world.nodes.values():
            settings = TransactionSettings(
                abort_interval_ms=ABORT_INTERVAL_MS,
                topic_num_partitions=2,
                topic_segment_bytes=run.choices.choice([4, 64]) << 10,
            )
            configure([node], transactions=settings)
        self.history = TxnHistory()
        self.going_on = True
        self.numbers: dict[str, int] = defaultdict(int)
        self.clients = 0
        self.readers = 0
        self._tasks: list[asyncio.Task[None]] = []

    # Clients

    async def _keep_client(self, name: str, kind: Kind, random: Random) -> None:
        """Run successive processes with the same id; sometimes one starts before its predecessor has ended."""
        while self.going_on:
            self.clients += 1
            client = Client(self.world, self.history, random, name=name, label=f"{name}#{self.clients}", kind=kind)
            life = self.world.as_client(self._live(client))
            if random.random() < 0.3:
                await asyncio.wait([life], timeout=random.uniform(0.5, 8))
                if not life.done():
                    self.world.tell(f"{client.label} has a successor")
                    self._tasks.append(life)
                    random = Random(random.getrandbits(64))
                    continue
            await life

    async def _live(self, client: Client) -> None:
        random = client.random
        with contextlib.suppress(FencedError, GaveUpError, AbortableError):
            await client.init()
            while self.going_on:
                self.numbers[client.name] += 1
                await client.run(
                    self.numbers[client.name],
                    commits=random.random() < 0.7,
                    writes=random.randint(1, 5),
                    offset=random.random() < 0.5,
                )
                if random.random() < 0.05:
                    break  # the process ends, and another one takes the id over
                await asyncio.sleep(random.choice([0, 0, 0.05, 0.5]))
        client.links.close()

    async def _vanish(self, random: Random) -> None:
        """Repeatedly start a client that leaves its transaction open."""
        kind = Kind(random.random() < 0.5, 2)
        while self.going_on:
            self.clients += 1
            client = Client(
                self.world, self.history, random, name=self.ghost, label=f"{self.ghost}#{self.clients}", kind=kind
            )
            with contextlib.suppress(FencedError, GaveUpError, AbortableError):
                await client.init()
                self.numbers[self.ghost] += 1
                await client.leave_open(self.numbers[self.ghost])
            client.links.close()
            await asyncio.sleep(random.uniform(1, 6))

    # Consumers

    async def _consume(self, random: Random) -> None:
        while self.going_on:
            self.readers += 1
            until = self.world.loop.now + random.choice([3.0, 1_000.0])
            await self._read(f"c{self.readers}", random, until=until)

    async def _read(self, name: str, random: Random, *, until: float) -> None:
        world = self.world
        kafka = random.random() < 0.5
        async with Consumer(
            world.bootstrap,
            client_id=name,
            auto_offset_reset="none",
            isolation_level="read_committed",
            fetch_max_wait_ms=100,
            request_timeout_ms=random.choice([1_000, 5_000]),
            max_partition_fetch_bytes=random.choice([300, 2_000, 1 << 20]),
            connect_timeout_ms=1_000,
            busy_poll_us=0,
            connect=kafka_protocol.connect() if kafka else None,
            random=Random(random.getrandbits(64)),
        ) as consumer:
            partitions = [TopicPartition(TOPIC, number) for number in range(PARTITIONS)]
            consumer.assign(partitions)
            for partition in partitions:
                consumer.seek(partition, 0)
            while self.going_on and world.loop.now < until:
                try:
                    polled = await consumer.poll(timeout_ms=200)
                except ApiError as error:
                    if error.code in (ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.CORRUPT_MESSAGE):
                        self.history.unexpected.append(f"{name} at {world.loop.now:.3f}: {error!r}")
                        break
                    await asyncio.sleep(0.1)
                    continue
                for where, records in polled.items():
                    for record in records:
                        self.history.seen.append(
                            Seen(world.loop.now, name, where.partition, record.offset, record.value or b"")
                        )

    async def _read_all(self) -> dict[int, list[bytes]]:
        """Read all committed records at the end of the run. Raw batches also show the position in each partition."""
        ends = {
            int(partition.topic_partition.partition): int(partition.high_watermark)
            for partition, _ in self._partitions()
            if partition.topic == TOPIC and partition.is_leader
        }
        found: dict[int, list[bytes]] = {number: [] for number in ends}
        positions = dict.fromkeys(ends, 0)
        async with Consumer(
            self.world.bootstrap,
            auto_offset_reset="none",
            isolation_level="read_committed",
            busy_poll_us=0,
            random=self.new_random(),
        ) as consumer:
            partitions = [TopicPartition(TOPIC, number) for number in ends]
            consumer.assign(partitions)
            for partition in partitions:
                consumer.seek(partition, 0)
            while any(positions[number] < end for number, end in ends.items()):
                for batch in await consumer.poll_batches(timeout_ms=500):
                    number = batch.topic_partition.partition
                    for position, header in iter_headers(batch.records):
                        if not header.is_control:
                            found[number] += [
                                record.value or b""
                                for record in decode_records(batch.records, position)
                                if record.offset >= batch.first_offset
                            ]
                    positions[number] = batch.next_offset
        return found

    async def _watch_offsets(self, random: Random) -> None:
        links = Links(self.world, Kind(random.random() < 0.5, 2), random)
        while self.going_on:
            name, stable = random.choice(self.names), random.random() < 0.5
            asked_at = self.world.loop.now
            with contextlib.suppress(RaftKafkaError):
                offset = await self._offset_of(links, name, stable=stable)
                if offset is not None:
                    self.history.offsets.append(OffsetSeen(asked_at, self.world.loop.now, name, offset, stable))
            await asyncio.sleep(random.uniform(0.05, 0.5))
        links.close()

    @staticmethod
    async def _offset_of(links: Links, name: str, *, stable: bool) -> int | None:
        group = f"g-{name}"
        node_id = await links.coordinator(group, KEY_TYPE_GROUP)
        if node_id < 0:
            return None
        answer = await links.ask(
            node_id, OffsetFetch(groups=(OffsetFetchGroup(group_id=group),), require_stable=stable)
        )
        [found] = answer.groups
        if found.error_code is not ErrorCode.NONE:
            return None
        rows = [each for topic in found.topics for each in topic.partitions]
        if any(each.error_code is not ErrorCode.NONE for each in rows):
            return None
        return int(rows[0].committed_offset) if rows else -1

    # Node inspection

    def _partitions(self) -> list[tuple[Partition, str]]:
        return [
            (partition, node.host)
            for node in self.world.nodes.values()
            for partition in node.partitions()
            if partition.offline is None
        ]

    async def _look(self) -> None:
        while True:
            for partition, host in self._partitions():
                if partition.is_leader and partition.topic in (TOPIC, OFFSETS_TOPIC):
                    stable, watermark = partition.last_stable_offset, partition.high_watermark
                    self.history.stable.append(
                        StableOffset(
                            self.world.loop.now, host, str(partition), partition.leader_epoch, stable, watermark
                        )
                    )
            await asyncio.sleep(LOOK_S)

    async def _scan(self, partition: Partition, host: str) -> None:
        """Scan a replica's log for T12, and collect its markers for T4 and T7."""
        log = partition.log
        table, aborted = ProducerTable(log.log_start_offset), AbortedTransactions()
        offset = log.log_start_offset
        while offset < log.log_end_offset:
            read = await log.reads.read_cold(offset, max_bytes=1 << 20, end=log.log_end_offset)
            for position, header in iter_headers(read.records):
                batch = shape_at(read.records, position)
                assert batch is not None
                if (row := note_batch(table, batch, read.records)) is not None:
                    aborted.add(row)
                if header.is_control and (marker := read_marker(read.records, position)) is not None:
                    self.history.markers.append(
                        MarkerSeen(
                            host,
                            str(partition),
                            header.base_offset,
                            header.producer_id,
                            header.producer_epoch,
                            marker.commits,
                            marker.coordinator_epoch,
                        )
                    )
            offset = read.next_offset
        end = log.log_end_offset
        believed = log.producers.stable_below(end), [] if log.config.compacts else list(log.aborted)
        scanned = table.stable_below(end), [] if log.config.compacts else list(aborted)
        self.history.scanned.append(Scanned(host, str(partition), believed, scanned))

    # The run

    async def set_up(self) -> None:
        await self.run.client(create_topic(self.world, self.new_random(), TOPIC, num_partitions=PARTITIONS))

    async def start(self) -> None:
        world = self.world
        self.run.background(self._look())
        for name in self.names:
            kind = Kind(*self.random.choice([(False, 2), (True, 2), (True, 1), (False, 1)]))
            self._tasks.append(world.as_client(self._keep_client(name, kind, self.new_random())))
        for work in (self._consume, self._consume, self._watch_offsets):
            self._tasks.append(world.as_client(work(self.new_random())))
        if self.random.random() < 0.4:
            self._tasks.append(world.as_client(self._vanish(self.new_random())))

    async def stop(self) -> None:
        self.going_on = False
        await until_none(
            self.world, lambda: [each for each in self._tasks if not each.done()], "clients go on", timeout_s=STOP_S
        )
        await asyncio.gather(*self._tasks)

    async def finish(self) -> None:
        world, history = self.world, self.history
        if not await world.until(lambda: not self._open(), timeout_s=ENDED_WITHIN_S):
            history.not_healed = f"transactions are open after {ENDED_WITHIN_S} s: {self._open()}"
            return
        await until_none(world, lambda: unsettled(world), "replicas do not come to rest")
        for partition, host in self._partitions():
            if partition.topic in (TOPIC, OFFSETS_TOPIC):
                try:
                    await self._scan(partition, host)
                except CorruptionError as error:
                    # Corruption is detected on read, and corrupt bytes are never served.
                    if host not in world.history.lossy:
                        history.unexpected.append(f"damage on the sound disk of {host}: {error}")
        try:
            async with asyncio.timeout(20):
                history.final = await world.as_client(self._read_all())
                links = Links(world, Kind(False, 2), self.new_random())
                for name in self.names:
                    offset = None
                    while offset is None:
                        # An orderly stop that began before the repair may still be finishing.
                        with contextlib.suppress(RaftKafkaError):
                            offset = await world.as_client(self._offset_of(links, name, stable=True))
                        await asyncio.sleep(0.05)
                    history.final_offsets[name] = offset
                links.close()
        except (TimeoutError, RaftKafkaError) as error:
            history.not_healed = f"the last reader did not get to the end: {error!r}"

    def _open(self) -> list[str]:
        return [
            f"{partition} on {host}: {partition.last_stable_offset} of {partition.high_watermark}"
            for partition, host in self._partitions()
            if partition.is_leader and partition.last_stable_offset < partition.high_watermark
        ]

    def violations(self) -> list[str]:
        return checks.violations(self.history)

    async def inspect(self) -> None:
        self.actions.update(f"{each.outcome.value} transactions" for each in self.history.ended)

    def tally(self) -> Tally:
        committed = self.actions["committed transactions"]
        return Tally(committed, len(self.history.ended) - committed, len(self.history.seen))


class MovingTransactions(Reassignments):
    def choose(self) -> Moves:
        topic, partitions = self.random.choice([(TOPIC, PARTITIONS), (TRANSACTIONS_TOPIC, 2), (OFFSETS_TOPIC, 1)])
        return Moves(self.world, self.new_random(), topic=topic, partitions=partitions, growing=[])


SCENARIO = Scenario(
    shape=make_world,
    features=(Transactions, Storm, MovingTransactions),
    faults_s=30.0,
    salt=0x7A45,
    invariants=("I17",),
)
