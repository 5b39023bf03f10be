"""Writes and local reads on three nodes, while the store works, is down, or takes 5 s for each request."""

from __future__ import annotations

import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from contextlib import closing
from functools import partial
from statistics import median
from typing import Final

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

from benchmarks.figures import percentile
from benchmarks.load.control import TIMEOUT_S, Control
from benchmarks.load.script import Leaders, documents
from benchmarks.nodes import bootstrap
from benchmarks.tiers import readers
from benchmarks.tiers.scene import MIB, Plan, Row, Topic, nodes_with, own_process, tiered
from benchmarks.tiers.server import Conditions
from benchmarks.tiers.store import LIMITED, store_in

COLUMNS: Final = ("store", "delay of", "p50, ms", "p99, ms", "of the usual p99", "requests to the store")
RATIO_MAX: Final = 1.5
RECORDS_PER_S: Final = 1_000
PHASES: Final = {"usual": LIMITED, "down": Conditions(is_down=True), "slow": Conditions(delay_s=5)}
_ORDER: Final = ("usual", "down", "usual", "slow")
_WRITES, _READS, _MIXED = "writes", "local reads", "local reads beside a remote partition"
_CACHE_BYTES: Final = 8 * MIB
"""Less than a partition's history, so that the readers keep asking the store."""


class Service:
    """A producer and two consumers of the topic `live`. During a failure, the second also asks for the topic `unread`."""

    def __init__(self, producer: Producer, consumers: Mapping[str, Consumer]) -> None:
        self._producer = producer
        self._consumers = consumers
        self._values = documents(RECORDS_PER_S, 1_000)
        for consumer in consumers.values():
            consumer.assign([TopicPartition("live", index, 0) for index in range(3)])

    def run(self, seconds: float) -> dict[str, list[float]]:
        """The delays in milliseconds, from the time at which a record is due. That time is its key."""
        delays: dict[str, list[float]] = {name: [] for name in (_WRITES, *self._consumers)}

        def note(name: str, error: KafkaError | None, record: Message) -> None:
            if error:
                raise KafkaException(error)
            if record.topic() == "live":
                delays[name].append((time.monotonic() - float(record.key())) * 1_000)

        began_s, sent, total, noted = time.monotonic(), 0, round(seconds * RECORDS_PER_S), partial(note, _WRITES)
        while min(map(len, delays.values())) < total:
            if time.monotonic() > began_s + seconds + TIMEOUT_S:
                raise TimeoutError(f"records are missing after {TIMEOUT_S} s")
            while sent < total and (due_s := began_s + sent / RECORDS_PER_S) <= time.monotonic():
                self._producer.produce("live", self._values[sent % RECORDS_PER_S], repr(due_s), sent % 3, noted)
                sent += 1
            self._producer.poll(0)
            for name, consumer in self._consumers.items():
                for record in consumer.consume(500, 0):
                    note(name, record.error(), record)
            time.sleep(0.0005)
        return delays


def rows(plan: Plan) -> Iterator[Row]:
    seconds, phases = max(0.3, 6 * plan.scale), _ORDER * (plan.turns + 1)
    with (
        store_in(plan.directory) as store,
        nodes_with(3, plan, {**store.settings(), "object.store.cache.bytes": _CACHE_BYTES}) as nodes,
        Control(ports := [node.port for node in nodes], None) as control,
        own_process() as elsewhere,
    ):
        history = Topic(ports, "history", 3, 4 * MIB)
        remote = history.fill(plan.times(100 * MIB, least=15 * MIB))
        unread = Topic(ports, "unread", 3, MIB).fill(3 * MIB * (len(phases) + 2))
        control.create("live", 3, tiered(MIB // 2) | {"local.retention.bytes": "-2", "min.insync.replicas": "2"})
        settings = {"bootstrap.servers": bootstrap(nodes), "log_level": 2}
        with (
            Producer({**settings, "enable.idempotence": True}) as producer,
            closing(Consumer({**settings, "group.id": "local"})) as local,
            closing(Consumer({**settings, "group.id": "mixed"})) as mixed,
        ):
            service = Service(producer, {_READS: local, _MIXED: mixed})
            found, requests = defaultdict(list), Counter[str]()
            elsewhere.submit(_read_history, history.leaders, remote, 0).result()
            service.run(seconds / 3)
            for number, phase in enumerate(phases):
                store.impose(PHASES[phase])
                asked = [TopicPartition("unread", at, len(each) * number // len(phases)) for at, each in unread.items()]
                asked *= phase != "usual"
                mixed.incremental_assign(asked)
                reading = elsewhere.submit(_read_history, history.leaders, remote, seconds * 7 / 6)
                service.run(seconds / 6)  # uploads catch up meanwhile
                before = store.counts()
                for name, delays in service.run(seconds).items():
                    found[phase, name].append([percentile(sorted(delays), share) for share in (0.5, 0.99)])
                requests[phase] += (store.counts() - before)["requests"]
                mixed.incremental_unassign(asked)
                reading.result()
        store.impose(LIMITED)
    for (phase, name), readings in found.items():
        p50, p99 = map(median, zip(*readings, strict=True))
        ratio = p99 / median(each[1] for each in found["usual", name])
        cells = (phase, name, f"{p50:.1f}", f"{p99:.1f}", f"{ratio:.2f}", requests[phase])
        yield Row(cells, None if phase == "usual" else ratio <= RATIO_MAX)


def _read_history(leaders: Leaders, offsets: dict[int, range], seconds: float) -> None:
    """One reader for each node, at 3 MB/s. Faster ones would make the usual delays long, and the target easy."""
    ports = {port: {index: offsets[index] for index in partitions} for port, partitions in leaders.items()}
    readers.read([readers.Reader(port, "history", own, pause_s=0.3) for port, own in ports.items()], seconds)
