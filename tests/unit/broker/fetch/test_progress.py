"""Models of clients read random compacted logs within random limits. Each gets every record once, and never stalls."""

from __future__ import annotations

import asyncio
import random
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.context import RequestContext
from raftkafka.record.build import encode_records
from raftkafka.record.header import HEADER_BYTES, TRANSACTIONAL, iter_headers, read_header, stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.record.rewrite import emptied, placeholder, rebuild
from raftkafka.services.tiering import block_reads
from raftkafka.storage.read import runs
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.replica import append_rules
from tests.support.example_counts import examples

WAIT_MS = 500
LIMITS = (1, HEADER_BYTES, 3 * HEADER_BYTES + 1, 500, 4_000, 1 << 20)


def random_batch(dice: random.Random, producer_id: int, kind: str) -> list[bytearray]:
    rows = [(b"key", bytes(dice.choice([1, 200, 2_000, 20_000])), 500, ())]
    identity = {"producer_id": producer_id, "producer_epoch": 0}
    own = encode_records(rows, base_sequence=0, **identity)
    marker = encode_marker(Marker(False, 0), timestamp_ms=500, **identity)
    plain = encode_records(rows)
    header = read_header(plain)
    in_transaction = read_header(own)._replace(attributes=TRANSACTIONAL)
    batches = {
        "record": [plain],
        "thinned": [rebuild(header._replace(last_offset_delta=3), plain[HEADER_BYTES:], 1, 500, None)],
        "placeholder": [placeholder(header._replace(last_offset_delta=dice.randrange(3)))],
        "of a producer": [emptied(read_header(own))],
        "marker": [marker],
        "emptied marker": [emptied(read_header(marker))],
        "aborted": [rebuild(in_transaction, own[HEADER_BYTES:], 1, 500, None), marker],
    }
    return [bytearray(each) for each in batches[kind]]


@dataclass
class Log:
    """`records` has the offsets of all records, markers included. `sequences` has those of producers' empty batches."""

    partition: object
    batches: list[bytes] = field(default_factory=list)
    records: list[int] = field(default_factory=list)
    sequences: list[int] = field(default_factory=list)

    def extend(self, dice: random.Random) -> None:
        log = self.partition.log
        empty = ["emptied marker", *["placeholder", "of a producer"] * 2]
        kinds = ["record", "marker", "aborted", "thinned", *empty]
        for kind in dice.choices(kinds, k=dice.randrange(1, 8)):
            for _ in range(dice.choice([1, 1, 2, 3, 30]) if kind in empty else 1):
                for batch in random_batch(dice, log.log_end_offset + 1, kind):
                    offset = log.log_end_offset
                    stamp(batch, 0, offset, self.partition.leader_epoch)
                    log.append_as_follower(bytes(batch), now_ms=1_000)
                    self.batches.append(bytes(batch))
                    self.records += [offset] * (len(batch) > HEADER_BYTES)
                    self.sequences += [offset] * (kind == "of a producer")
        append_rules.announce(self.partition.appender, self.partition, 0, 0)


class Store:
    """It stands in for a remote tier whose blocks, of four batches each, are all in the cache."""

    def __init__(self, log: Log, count: int) -> None:
        self.blocks = [log.batches[at : min(at + 4, count)] for at in range(0, count, 4)]
        self.lists = SimpleNamespace(notes={})
        log.partition.remote = self
        state = log.partition.appender
        state.log_start_offset = state.tier_end = read_header(log.batches[count - 1]).next_offset
        log.sequences = [each for each in log.sequences if each >= state.tier_end]

    def directory(self, topic_partition):
        return ""

    def read(self, partition, offset, *, max_bytes, end, wake):
        return block_reads.read_next_records(self, partition, offset, max_bytes=max_bytes, end=end)

    def read_block(self, partition, offset, *, max_bytes, end):
        block = next(each for each in self.blocks if read_header(each[-1]).next_offset > offset)
        rest = [each for each in block if read_header(each).next_offset > offset]
        fitting = [each for at, each in enumerate(rest) if sum(map(len, rest[: at + 1])) <= max_bytes]
        if not fitting:
            return ReadResult(b"", offset, offset, unfit_bytes=len(rest[0]))
        offsets = read_header(fitting[0]).base_offset, read_header(fitting[-1]).next_offset
        return ReadResult(b"".join(fitting), *offsets, empty_batches=sum(len(each) == HEADER_BYTES for each in fitting))


def by_batches(position, headers):
    return headers[-1].next_offset


def kafkajs(position, headers):
    """Only records move it. If they all lie below its position, it moves by one."""
    offsets = [each.base_offset for each in headers if each.records_count]
    return max(offsets[-1] + 1, position + 1) if offsets else position


def kafka_go(position, headers):
    """It passes the removed end of a compressed batch only if an empty batch or a record follows."""
    shape = "".join("r" if each.records_count else "-" for each in headers)
    assert "r" in shape, "it returns to offset 1"
    assert "--" not in shape, "it takes a header for a record"
    last = headers[shape.rindex("r")]
    return last.next_offset if shape.endswith("-") else max(position, last.base_offset + 1)


CLIENTS = {
    "java": (17, by_batches),
    "native": (-1, by_batches),
    "link": (10, by_batches),
    "aiokafka": (11, by_batches),
    "kafkajs": (11, kafkajs),
    "kafka-go": (10, kafka_go),
}


class Consumer:
    def __init__(self, world, name: str, logs: list[Log], dice: random.Random) -> None:
        self.world, self.name, self.logs = world, name, logs
        version, self.advance = CLIENTS[name]
        self.context = RequestContext(listener="PLAINTEXT", client_address="test", kafka_version=version)
        self.sends_epoch = name in ("java", "native", "link")
        self.session = (0, dice.choice([0, -1]) if name not in ("kafkajs", "kafka-go") else -1)
        self.limits = {"max_bytes": dice.choice(LIMITS), "isolation_level": dice.randrange(2)}
        self.row_bytes = dice.choice(LIMITS)
        self.positions = [0] * len(logs)
        self.records, self.empty = [[] for _ in logs], [[] for _ in logs]

    async def poll(self) -> bool:
        """Whether the fetch has moved a position, or has waited."""
        keys = [each.partition.topic_partition.topic_id for each in self.logs]
        rows = [
            FetchPartition(
                topic_id=key,
                partition=0,
                fetch_offset=position,
                max_bytes=self.row_bytes,
                current_leader_epoch=log.partition.leader_epoch if self.sends_epoch else -1,
            )
            for key, log, position in zip(keys, self.logs, self.positions, strict=True)
        ]
        session_id, epoch = self.session
        request = Fetch(
            partitions=tuple(rows), session_id=session_id, session_epoch=epoch, max_wait_ms=WAIT_MS, **self.limits
        )
        before, began = list(self.positions), asyncio.get_running_loop().time()
        answer = self.world.fetch(self.context, request)
        response = await answer if asyncio.isfuture(answer) else answer
        self.session = response.session_id, epoch + (epoch >= 0)
        sizes = []
        for entry in response.partitions:
            assert not entry.error_code
            if headers := [header for _, header in iter_headers(entry.records)]:
                self._take(keys.index(entry.topic_id), headers)
                sizes.append(len(entry.records) if any(each.records_count for each in headers) else 0)
        assert sum(size > self.row_bytes for size in sizes) <= 1, "only the first records may exceed a limit"
        if response.reserved is not None:
            response.reserved.release()
        return before != self.positions or asyncio.get_running_loop().time() - began >= WAIT_MS / 2000

    def _take(self, at: int, headers) -> None:
        assert not any(each.is_control and not each.records_count for each in headers)
        for each in headers:
            if each.base_offset >= self.positions[at]:
                (self.records if each.records_count else self.empty)[at].append(each.base_offset)
        self.positions[at] = self.advance(self.positions[at], headers)

    def is_done(self) -> bool:
        if self.advance is by_batches:
            return self.positions == [each.partition.high_watermark for each in self.logs]
        return self.records == [each.records for each in self.logs]

    async def read_all(self) -> None:
        """One fetch for each partition may be spent on finding that its log ends with empty batches."""
        idle = 0
        for _ in range(1_000):
            if self.is_done():
                break
            idle += not await self.poll()
            assert idle <= len(self.logs), f"{self.name} stalls at {self.positions}"
        assert self.is_done(), f"{self.name} waits at {self.positions}"
        assert self.records == [each.records for each in self.logs]


@pytest.mark.long
@pytest.mark.parametrize("example", range(examples(200)))
async def test_every_client_gets_every_record_once(make_world, monkeypatch, example):
    dice = random.Random(f"{random.random()}/{example}")
    world = make_world(log={"segment_bytes": dice.choice([100, 300, 5_000, 1 << 20])})

    async def read_runs(stretches, **options):
        return [runs.verified(file.read(position, size), rules) for file, position, size, rules in stretches]

    monkeypatch.setattr(world.disk, "read_runs", read_runs)  # virtual time cannot wait for a thread
    if dice.random() < 0.3:
        monkeypatch.setattr(world.disk, "read_cached_run", lambda stretch, **options: None)
    world.start_brokers(1)
    world.run()
    monkeypatch.setattr(block_reads, "read", Store.read_block)
    is_tiered = dice.random() < 0.3
    logs = [Log(await world.leading(name, 1, cleanup_policy="compact")) for name in "abc"[: dice.randint(1, 3)]]
    consumers = [Consumer(world, name, logs, dice) for name in CLIENTS if name != "kafka-go"]
    consumers += [Consumer(world, "kafka-go", [log], dice) for log in logs]
    for is_first in (True, False):
        for log in logs:
            log.extend(dice)
        await world.until(
            lambda: all(each.partition.high_watermark == each.partition.log.log_end_offset for each in logs)
        )
        for log in logs * (is_tiered and is_first):
            Store(log, dice.randint(1, len(log.batches)))
        for consumer in dice.sample(consumers, len(consumers)):
            await consumer.read_all()
    for consumer in consumers:
        for log, empty in zip(consumer.logs, consumer.empty, strict=True):
            assert not consumer.sends_epoch or set(log.sequences) <= set(empty), "a link needs the sequences"
