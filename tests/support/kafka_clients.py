"""Scenarios that every Kafka client must pass, run by the programs in `tests/conformance/clients`."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from typing import Final, NamedTuple

from raftkafka.client import Admin
from tests.support.clusters import Cluster
from tests.support.paths import ROOT
from tests.support.waiting import eventually

PROGRAMS: Final = ROOT / "tests" / "conformance" / "clients"
BUILT: Final = ROOT / ".conformance" / "clients"
"""Where `make conformance` puts the clients that it compiles or fetches."""
OLD_JAVA_RELEASE: Final = 21
OLD_JAVA: Final = ROOT / ".tools" / "java21" / "bin" / "java"
"""Before 3.9.1, Kafka's client logs in with `Subject.getSubject`, which throws an exception since Java 23."""
ALL_CODECS: Final = ("none", "gzip", "snappy", "lz4", "zstd")
PATIENCE_S: Final = 90.0
PER_CODEC: Final = 20
PARTITIONS: Final = 3


class Record(NamedTuple):
    partition: int
    offset: int
    key: str
    value: str
    header: str


@dataclass(frozen=True, slots=True)
class Client:
    """`command` starts the client's program. `once`: its producer is idempotent. `needs`: its prerequisites."""

    name: str
    command: Sequence[str]
    codecs: Sequence[str] = ALL_CODECS
    once: bool = True
    needs: Sequence[Path | str] = ()

    @property
    def missing(self) -> str:
        """What has to be built or installed first; empty if nothing."""
        lacking = [
            str(each) for each in self.needs if not (shutil.which(each) if isinstance(each, str) else each.exists())
        ]
        return f"`make conformance` has not built {', '.join(lacking)}" if lacking else ""

    def process(
        self, cluster: Cluster, *arguments: object, environment: Mapping[str, str] = MappingProxyType({})
    ) -> subprocess.Popen[str]:
        command = [*self.command, cluster.bootstrap, *map(str, arguments)]
        return subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env={**os.environ, **environment}
        )

    async def run(self, cluster: Cluster, *arguments: object) -> list[list[str]]:
        """The words of each line that the client prints. The test fails unless the client succeeds in time."""
        process = self.process(cluster, *arguments)
        try:
            out, errors = await asyncio.to_thread(process.communicate, timeout=PATIENCE_S)
        except subprocess.TimeoutExpired:
            process.kill()
            out, errors = process.communicate()
            raise AssertionError(f"{self.name} {arguments} does not end:\n{out[-2_000:]}\n{errors[-3_000:]}") from None
        assert process.returncode == 0, f"{self.name} {arguments}:\n{out[-2_000:]}\n{errors[-3_000:]}"
        return [line.split() for line in out.splitlines()]


def python(name: str, program: str, **more: object) -> Client:
    return Client(name, (sys.executable, "-W", "ignore", str(PROGRAMS / program)), **more)  # type: ignore[arg-type]


CONFLUENT: Final = python("confluent-kafka", "confluent.py")
KAFKA_PYTHON: Final = python("kafka-python", "kafka_python.py", once=False)
AIOKAFKA: Final = python("aiokafka", "aio.py")


def java(version: str, program: str = "KafkaClient", *, logs_in: bool = False) -> Client:
    runtime = OLD_JAVA if logs_in and tuple(map(int, version.split("."))) < (3, 9, 1) else "java"
    jars = BUILT / f"kafka-clients-{version}"
    classes = BUILT / "java"
    command = (str(runtime), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{classes}:{jars}/*", program)
    return Client(f"kafka-clients {version}", command, needs=(runtime, classes / f"{program}.class", jars))


def compiled(name: str, program: str) -> Client:
    return Client(name, (str(BUILT / program),), needs=(BUILT / program,))


KAFKAJS: Final = Client(
    "kafkajs", ("node", str(BUILT / "node" / "client.js")), codecs=("none", "gzip"), needs=("node", BUILT / "node")
)


def records(lines: Iterable[Sequence[str]]) -> list[Record]:
    return [Record(int(words[1]), int(words[2]), *words[3:6]) for words in lines if words[:1] == ["got"]]


def in_order(found: Iterable[Record]) -> bool:
    """Whether the offsets in each partition are consecutive."""
    offsets = defaultdict(list)
    for each in found:
        offsets[each.partition].append(each.offset)
    return all(each == list(range(each[0], each[0] + len(each))) for each in offsets.values())


async def tells_its_story(client: Client, cluster: Cluster) -> None:
    """Create a topic, use each codec, resume a group and look up offsets by time; our own client must agree."""
    topic, group = "orders", "billing"
    await client.run(cluster, "create", topic, PARTITIONS)
    wanted: dict[str, tuple[str, str]] = {}
    for codec in client.codecs:
        first = len(wanted)
        sent = await client.run(cluster, "produce", topic, codec, first, PER_CODEC)
        assert len(sent) == PER_CODEC
        wanted |= {f"{number}": (f"k{number % 5}", codec) for number in range(first, first + PER_CODEC)}
    found = records(await client.run(cluster, "consume", topic, group, len(wanted)))
    assert {each.value: (each.key, each.header) for each in found} == wanted
    assert len(found) == len(wanted)
    assert in_order(found)
    ours = await cluster.read_all(topic, PARTITIONS)
    assert {(partition, *each) for partition, log in ours.items() for each in log} == {
        (each.partition, each.offset, each.value.encode()) for each in found
    }
    await client.run(cluster, "produce", topic, client.codecs[-1], len(wanted), 10)
    more = records(await client.run(cluster, "consume", topic, group, 10))
    assert sorted(int(each.value) for each in more) == list(range(len(wanted), len(wanted) + 10))
    for time_ms, offsets in ((0, {0}), (4_000_000_000_000, {-1})):
        at = await client.run(cluster, "at", topic, time_ms)
        known = {int(words[2]) for words in at}
        # Some clients return the end of the partition when no record is that recent.
        assert known == offsets or (
            time_ms and known <= {len(log) for log in (await cluster.read_all(topic, PARTITIONS)).values()}
        )
    await client.run(cluster, "delete", topic)


async def shares_a_topic(client: Client, cluster: Cluster) -> None:
    """Two members share a topic, a third joins, one is killed: no record is left out."""
    topic, group, count = "shared", "workers", 300
    await cluster.create_topic(topic, partitions=6)
    async with _members(client, cluster, topic, group) as join:
        first, second = join(), join()
        await client.run(cluster, "produce", topic, "none", 0, count)
        await eventually(lambda: _has(count, first, second), "two members have read everything", timeout_s=PATIENCE_S)
        third = join()
        await eventually(lambda: _joined(cluster, group, 3), "the third has joined", timeout_s=PATIENCE_S)
        first.process.kill()
        await client.run(cluster, "produce", topic, "none", count, count)
        await eventually(lambda: _has(2 * count, first, second, third), "nothing is left out", timeout_s=PATIENCE_S)


class _Member:
    """Reads a member's output as it arrives."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        self.records: list[Record] = []
        self.reading = asyncio.ensure_future(asyncio.to_thread(self._read))

    def _read(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            self.records += records([line.split()])


@contextlib.asynccontextmanager
async def _members(client: Client, cluster: Cluster, topic: str, group: str) -> AsyncIterator[object]:
    members: list[_Member] = []

    def join() -> _Member:
        members.append(_Member(client.process(cluster, "member", topic, group)))
        return members[-1]

    try:
        yield join
    finally:
        for each in members:
            each.process.kill()
            await each.reading
            each.process.communicate()


async def _has(count: int, *members: _Member) -> bool:
    return len({each.value for member in members for each in member.records}) == count


async def _joined(cluster: Cluster, group: str, members: int) -> bool:
    async with Admin(cluster.bootstrap) as admin:
        [described] = await admin.describe_consumer_groups([group])
    return len(described.members) == members and described.state == "Stable"


async def survives_a_dead_leader(client: Client, cluster: Cluster) -> None:
    """The leader is killed under load: every acknowledged record is there once, in order."""
    topic, count = "payments", 2_000
    await cluster.create_topic(topic, replicas=3)
    await cluster.wait_isr_full(topic)
    leader = (await cluster.topic(topic)).partitions[0].leader_id
    producing = asyncio.ensure_future(client.run(cluster, "produce", topic, "none", 0, count))
    await eventually(lambda: _holds(cluster, topic, count // 4), "a quarter is there")
    cluster.kill(leader)
    sent = [(int(words[2]), words[3].encode()) for words in await producing]
    assert len(sent) == count
    log = (await cluster.read_all(topic))[0]
    assert set(sent) <= set(log)
    values = [int(value) for _, value in log if value is not None]
    if client.once:
        assert values == list(range(count))
    else:
        assert sorted(set(values)) == list(range(count))


async def _holds(cluster: Cluster, topic: str, count: int) -> bool:
    return len((await cluster.read_all(topic))[0]) >= count
