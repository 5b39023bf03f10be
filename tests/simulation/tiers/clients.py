"""Producers that retry, and readers that rewind. Each answer is compared with the committed batches at once."""

from __future__ import annotations

import asyncio
import contextlib
from itertools import count
from random import Random
from typing import Any, Final

from raftkafka.model.api import offsets
from raftkafka.model.api.delete_records import DeleteRecords, DeleteRecordsPartition
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.build import encode_records
from raftkafka.record.iterate import decode_records
from tests.simulation.links.writers import Idempotent
from tests.simulation.tiers.lines import Batch, Line, batches_in, within
from tests.simulation.tiers.watch import Watch
from tests.simulation.transactions.client import Kind, Links

E = ErrorCode
TOPIC: Final = "archive"
PROMPT_S: Final = 0.3
"""O7: while only the store fails, a write or a local read takes no longer."""


class Clients:
    """The requests of all clients of one topic. `is_quiet` says that nothing but the store fails."""

    def __init__(self, watch: Watch, random: Random) -> None:
        self.watch, self.world, self.random = watch, watch.world, random
        self.is_quiet = False
        self.is_writing = True
        self.acknowledged = self.read = 0
        self._floors: dict[tuple[Line, int], int] = {}
        """For each era of a partition, the highest start that a client was told."""

    def places(self) -> list[TopicIdPartition]:
        return [key for key, line in self.watch.lines.items() if line.name.startswith(TOPIC)]

    def links(self, *, kafka: bool | None = None) -> Links:
        kind = Kind(self.random.random() < 0.5 if kafka is None else kafka, 2)
        return Links(self.world, kind, Random(self.random.getrandbits(64)))

    async def _ask(self, links: Links, key: TopicIdPartition, make: Any, *, any_replica: bool = False) -> Any:
        """The partition's row of the response, or None. `make` builds the request from the leader epoch."""
        state = self.watch.image.partition(key)
        if state is not None and state.leader >= 0:
            node_id = self.random.choice(state.replicas) if any_replica else state.leader
            with contextlib.suppress(RaftKafkaError):
                rows = (await links.ask(node_id, make(state.leader_epoch))).partitions
                # Kafka's protocol names a topic, which may have been created again.
                return rows[0] if rows and key in self.watch.lines else None
        return None

    def _check_prompt(self, began: float, what: str) -> None:
        if self.is_quiet and (took_s := self.world.loop.now - began) > PROMPT_S:
            self.watch.fail("O7", f"{what} takes {took_s:.3f} s, although only the store fails")

    # Writing

    async def produce(self, name: str, *, pause_s: float) -> None:
        """A rare producer's last batch leaves the disks before the producer repeats it."""
        random, links = self.random, self.links(kafka=False)
        await (identity := Idempotent(self.world, random, name)).init()
        last: dict[TopicIdPartition, tuple[int, bytearray, int]] = {}
        for number in count():
            await asyncio.sleep(random.expovariate(1 / pause_s))
            if not self.is_writing:
                return
            if not (keys := self.places()):
                continue
            key = random.choice(keys)
            sequence, batch, _ = last.get(key, (0, None, -1))
            if batch is not None and random.random() < min(0.7, pause_s):
                await self._write(links, key, batch)
                self.watch.actions["batches repeated"] += 1
                continue
            now_ms, size = self.world.client_clock.now_ms(), random.randint(1, 4)
            values = [
                b"%s/%d/%d" % (name.encode(), number, at) + b"." * random.choice([0, 150, 200]) for at in range(size)
            ]
            records = [(None, each, now_ms - random.choice([0, 3, 200]), ()) for each in values]
            batch = encode_records(records, producer_id=identity.producer_id, producer_epoch=0, base_sequence=sequence)
            if (offset := await self._write(links, key, batch)) is not None:
                last[key], self.acknowledged = (sequence + size, batch, offset), self.acknowledged + size
            else:
                await (identity := Idempotent(self.world, random, name)).init()
                last.clear()

    async def write_once(self, key: TopicIdPartition, size: int) -> None:
        batch = encode_records([(None, b"." * size, self.world.client_clock.now_ms(), ())])
        await self._write(self.links(kafka=False), key, batch)

    async def _write(self, links: Links, key: TopicIdPartition, batch: bytearray) -> int | None:
        """Repeat the batch until it has an offset. None if it is refused for good."""
        row = ProducePartition(topic_id=key.topic_id, partition=key.partition, records=memoryview(batch))
        while key in self.watch.lines:
            began = self.world.loop.now
            answer = await self._ask(links, key, lambda _: Produce(acks=-1, timeout_ms=1_000, partitions=(row,)))
            self._check_prompt(began, "a write")
            if answer is not None and answer.error_code is E.NONE:
                return answer.base_offset
            if answer is not None and answer.error_code in (E.OUT_OF_ORDER_SEQUENCE_NUMBER, E.UNKNOWN_PRODUCER_ID):
                break
            self.world.tell(f"a write gets {answer and answer.error_code.name}")
            await asyncio.sleep(self.random.uniform(0.05, 0.3))
        return None

    async def delete_below(self, links: Links, key: TopicIdPartition, offset: int) -> None:
        line = self.watch.lines[key]
        line.deletable, era = max(line.deletable, offset), line.era
        self.world.tell(f"the operator deletes {line.name} below {offset}")
        row = DeleteRecordsPartition(topic_id=key.topic_id, partition=key.partition, offset=offset)
        answer = await self._ask(links, key, lambda _: DeleteRecords(partitions=(row,), timeout_ms=1_000))
        if answer is not None and answer.error_code is E.NONE:
            self.watch.actions["deletions of records"] += 1
            if not line.era and line.head.start < offset:
                self.watch.fail("O5", f"the records of {line.name} below {offset} are deleted, but it has {line.head}")
            self._told(line, era, offset)

    def _told(self, line: Line, era: int, start: int) -> None:
        self._floors[line, era] = max(self._floors.get((line, era), 0), min(start, line.head.start))

    def _floor(self, line: Line) -> Any:
        """A function that returns the start that is known now, or 0 if the era has ended since."""
        era, floor = line.era, self._floors.get((line, line.era), 0)
        return lambda: floor if line.era == era else 0

    # Reading

    async def rewind(self) -> None:
        """Read from somewhere for a while, again and again."""
        random, links = self.random, self.links()
        while True:
            await asyncio.sleep(random.expovariate(2.5))
            if keys := self.places():
                line = self.watch.lines[key := random.choice(keys)]
                position = random.choice([line.head.start, random.randint(0, line.end), max(0, line.end - 1)])
                for _ in range(random.randint(1, 5)):
                    if key in self.watch.lines:
                        position = await self.fetch(links, key, position, any_replica=random.random() < 0.2)

    async def read_all(self, key: TopicIdPartition) -> None:
        links, line = self.links(kafka=False), self.watch.lines[key]
        position, end = 0, line.end
        while position < end:
            start = await self.look_up(links, key, offsets.EARLIEST) or 0
            before, position = position, max(position, start)
            while position < end and (before := position) < (position := await self.fetch(links, key, position)):
                pass
            await asyncio.sleep(0.05 * (before == position))

    async def fetch(self, links: Links, key: TopicIdPartition, position: int, *, any_replica: bool = False) -> int:
        """Return the next position."""
        watch, random, line = self.watch, self.random, self.watch.lines[key]
        floor, began, end, era, committed = (
            self._floor(line),
            self.world.loop.now,
            line.end,
            line.era,
            random.randrange(2),
        )
        max_bytes, wait_ms = random.choice([1, 700, 1 << 20, 1 << 20]), random.choice([0, 100])

        def request(epoch: int) -> Fetch:
            place = {"topic_id": key.topic_id, "partition": key.partition, "current_leader_epoch": epoch}
            row = FetchPartition(**place, fetch_offset=position, max_bytes=max_bytes)
            return Fetch(max_wait_ms=wait_ms, isolation_level=committed, partitions=(row,), rack_id="far" * any_replica)

        answer = await self._ask(links, key, request, any_replica=any_replica)
        if position >= line.head.end and line.era == era:
            self._check_prompt(began, "a local read")
        if answer is None:
            return position
        where = f"offset {position} of {line.name}"
        # A follower may lag behind, and its consumers then return to the leader.
        is_refused = answer.error_code is E.OFFSET_OUT_OF_RANGE and not any_replica
        if is_refused and line.era == era and watch.deletable(key) <= position < end:
            watch.fail("O7", f"{where} is out of range, with {line.head}")
        watch.actions["reads that the store fails"] += answer.error_code is E.KAFKA_STORAGE_ERROR
        if not (batches := list(batches_in(answer.records))):
            return position
        if position < floor() and not any_replica:
            watch.fail("O5", f"{where} is served, although the records below {floor()} are deleted")
        if [each.start for each in batches[1:]] != [each.end for each in batches[:-1]] or batches[0].start > position:
            watch.fail("O7", f"a read from {where} skips records: {[each[:2] for each in batches]}")
        for batch in batches:
            if batch.end <= position or not self._is_right(line, batch, committed=committed):
                watch.fail("O6", f"a read from {where} with isolation level {committed} returns {batch.header}")
        self.read += len(batches)
        starts = [each.log.log_start_offset for _, each, its in watch.replicas() if its is line]
        watch.actions["reads from the store"] += position < min(starts, default=0)
        return batches[-1].end

    def _is_right(self, line: Line, batch: Batch, *, committed: int) -> bool:
        """With `read_committed`, the node or the client empties the aborted batches."""
        [its] = within(line.batches, batch.end - 1, batch.end) or [batch]
        if committed and its.header.is_transactional and not its.header.is_control:
            outcome = line.outcome(its)
            return batch == its if outcome else outcome is False and not batch.header.records_count
        return batch.raw in line.ever

    async def search(self) -> None:
        random, links = self.random, self.links(kafka=False)
        while True:
            await asyncio.sleep(random.expovariate(2.5))
            if keys := self.places():
                time_ms = self.world.client_clock.now_ms() - random.randrange(8_000)
                wanted = random.choice([offsets.EARLIEST, offsets.MAX_TIMESTAMP, time_ms, time_ms])
                await self.look_up(links, random.choice(keys), wanted)

    async def look_up(self, links: Links, key: TopicIdPartition, wanted: int) -> int | None:
        watch, line = self.watch, self.watch.lines[key]
        floor, era, end = self._floor(line), line.era, line.end

        def request(epoch: int) -> offsets.ListOffsets:
            place = {"topic_id": key.topic_id, "partition": key.partition, "current_leader_epoch": epoch}
            return offsets.ListOffsets(partitions=(offsets.ListOffsetsPartition(**place, timestamp=wanted),))

        answer = await self._ask(links, key, request)
        if answer is None or answer.error_code is not E.NONE:
            return None
        found, what = answer.offset, f"the lookup of {wanted} in {line.name} finds {answer.offset}"
        if 0 <= found < floor() or (wanted == offsets.EARLIEST and found > watch.deletable(key)):
            watch.fail("O5", f"{what}, but it begins between {floor()} and {line.deletable}")
        if wanted == offsets.EARLIEST:
            self._told(line, era, found)
        elif line.era == era:
            watch.actions["lookups in the store"] += 0 <= found < line.head.end
            times = {
                record.offset: record.timestamp_ms
                for each in within(line.batches, min(max(found, 0), watch.deletable(key)), line.end)
                for record in decode_records(each.raw, 0)
            }
            least = max(0, answer.timestamp if wanted == offsets.MAX_TIMESTAMP else wanted)
            better = [
                offset
                for offset, time_ms in times.items()
                if line.deletable <= offset < end
                and time_ms >= least
                and (found < 0 or offset < found or (wanted == offsets.MAX_TIMESTAMP and time_ms > least))
            ]
            if better or (found >= 0 and not least <= times.get(found, -1) == answer.timestamp):
                watch.fail("O6", f"{what} at {answer.timestamp}, and not {better[:1]}")
        return found
