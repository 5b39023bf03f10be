"""An ordinary service with librdkafka: keyed JSON records at a fixed rate, and one consumer that keeps up."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Final, NamedTuple

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from benchmarks.figures import percentile
from benchmarks.load import rights
from benchmarks.load.brokers import Brokers
from benchmarks.load.control import TIMEOUT_S, Control
from benchmarks.load.script import documents
from benchmarks.processes import compiler_s, cpu_s

RECORDS_PER_S: Final = 1_000
SETTLING_S: Final = 0.5
"""The records of a run's first moments do not count, because they meet empty queues."""
_RECORD_BYTES: Final = 440
_POLL_S: Final = 0.001
_POLLED_RECORDS_MAX: Final = 500


class Delays(NamedTuple):
    """One run. A delay lasts from the time at which a record is due until the consumer has it."""

    p50_ms: float
    p99_ms: float
    max_ms: float
    broker_cores: float
    client_cores: float
    compiler_cores: float


class Service:
    """A producer and a consumer of one topic, which stay connected between runs."""

    def __init__(self, brokers: Brokers, topic: str, producer: Producer, consumer: Consumer) -> None:
        self._pids = brokers.pids
        self._topic = topic
        self._producer = producer
        self._consumer = consumer
        self._values = documents(RECORDS_PER_S, _RECORD_BYTES)

    def reach(self, partitions: int) -> None:
        """Pass a record through each partition, so that no run pays for a partition's first write."""
        for partition in range(partitions):
            self._producer.produce(self._topic, self._values[0], key="0", partition=partition)
        deadline_s, left = time.monotonic() + TIMEOUT_S, partitions
        while left:
            left -= len(self._received(deadline_s))

    def run(self, seconds: float, records_per_s: int = RECORDS_PER_S) -> Delays:
        """Takes `SETTLING_S` longer than `seconds`. A record's key is its number, which gives the time it is due."""
        uncounted = round(SETTLING_S * records_per_s)
        total, sent = uncounted + max(1, round(seconds * records_per_s)), 0
        delays_ms: dict[int, float] = {}
        before, began_s = self._times_s(), time.monotonic()
        deadline_s = began_s + SETTLING_S + seconds + TIMEOUT_S
        while len(delays_ms) < total:
            while sent < total and began_s + sent / records_per_s <= time.monotonic():
                self._producer.produce(self._topic, self._values[sent % len(self._values)], key=str(sent))
                sent += 1
            for number in self._received(deadline_s):
                delays_ms[number] = (time.monotonic() - began_s - number / records_per_s) * 1_000
        took_s = time.monotonic() - began_s
        cores = [(now - then) / took_s for now, then in zip(self._times_s(), before, strict=True)]
        counted = sorted(delays_ms[number] for number in range(uncounted, total))
        return Delays(percentile(counted, 0.5), percentile(counted, 0.99), counted[-1], *cores)

    def _received(self, deadline_s: float) -> list[int]:
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"records of {self._topic} are missing after {TIMEOUT_S} s")
        self._producer.poll(0)
        records = self._consumer.consume(_POLLED_RECORDS_MAX, _POLL_S)
        for record in records:
            if record.error():
                raise KafkaException(record.error())
        return [int(record.key()) for record in records]

    def _times_s(self) -> tuple[float, float, float]:
        return sum(map(cpu_s, self._pids)), time.process_time(), sum(map(compiler_s, self._pids))


@contextmanager
def service_on(brokers: Brokers, control: Control, partitions: int) -> Iterator[Service]:
    """The service on a new topic. Apart from idempotence and lz4, the clients have their default settings."""
    topic = f"{rights.PREFIX}service-{time.monotonic_ns() // 1_000_000}"
    control.create(topic, partitions, brokers.topic_configs)
    settings = {**brokers.client_settings(), "log_level": 3}
    with (
        Producer({**settings, "enable.idempotence": True, "compression.type": "lz4"}) as producer,
        closing(Consumer({**settings, "group.id": topic})) as consumer,
    ):
        consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
        service = Service(brokers, topic, producer, consumer)
        service.reach(partitions)
        yield service
    control.delete(topic)
    brokers.wait_until_idle()
