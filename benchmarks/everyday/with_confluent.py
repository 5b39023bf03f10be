"""The workloads with confluent-kafka. `clients.py` describes the program's input and output."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from random import Random
from typing import Final
from uuid import uuid4

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

from benchmarks.everyday.workloads import PARTITIONS, TOPICS, Following, Repeating

_VALUE: Final = b"x" * 300
_WAITED_PARTITIONS: Final = 30
_WAITED_STEP: Final = 5
"""Each waiting consumer's partitions begin this far after those of the previous one."""
_POLL_S: Final = 0.1
_TIMEOUT_S: Final = 60


class Applications:
    """The clients of one run."""

    def __init__(self, bootstrap: str, settling_ms: int, measured_ms: int) -> None:
        self._settings = {"bootstrap.servers": bootstrap, "log_level": 2}
        self._settling_ms = settling_ms
        self._measured_ms = measured_ms
        self._opened: list[Consumer | Producer] = []

    def close(self) -> None:
        _at_once([each.close for each in self._opened])

    def follow(self, workload: Following) -> list[float]:
        """The delays in milliseconds. A record's key is its number, which gives the time it is due."""
        rate = workload.records_per_s
        uncounted = rate * self._settling_ms // 1_000
        total = uncounted + rate * self._measured_ms // 1_000
        producer = self._producer({"enable.idempotence": True})
        followed = _mark(producer, _partitions(workload.width, workload.partitions))
        readers = [self._consumer({}) for _ in range(workload.groups)]
        _at_once([partial(_reach, reader, followed) for reader in readers])
        if workload.waiting:
            self._start_waiting(producer, workload.waiting)
        started_s = time.monotonic()

        def write() -> None:
            random = Random(0)
            for number in range(total):
                _sleep_until(started_s + number / rate)
                chosen = random.choice(followed)
                producer.produce(chosen.topic, _VALUE, key=str(number), partition=chosen.partition)
                producer.poll(0)

        def read(reader: Consumer) -> list[float]:
            delays_ms: dict[int, float] = {}
            for _ in range(total):
                number = int(_next_record(reader).key())
                delays_ms[number] = (time.monotonic() - started_s - number / rate) * 1_000
            if len(delays_ms) < total:
                raise RuntimeError("a record has arrived twice")
            return [delays_ms[number] for number in range(uncounted, total)]

        reads = [partial(read, reader) for reader in readers]
        _, _, *groups = _at_once([partial(self._announce, started_s), write, *reads])
        return [delay_ms for group in groups for delay_ms in group]

    def _start_waiting(self, producer: Producer, consumers: int) -> None:
        """librdkafka keeps fetching without further polls."""
        quiet = _mark(producer, _partitions("wide", PARTITIONS["wide"]))
        shares = [quiet[number * _WAITED_STEP :][:_WAITED_PARTITIONS] for number in range(consumers)]
        _at_once([partial(_reach, self._consumer({"enable.auto.commit": False}), share) for share in shares])

    def repeat(self, workload: Repeating) -> int:
        """The number of operations that ended in the measured time."""
        prepare = {"commit": self._committer, "transact": self._transactor, "monitor": self._monitor}
        operations = _at_once([partial(prepare[workload.operation], number) for number in range(workload.clients)])
        # The first operation finds the coordinators, and may create their topics.
        _at_once(operations)
        started_s = time.monotonic()
        began_s, ended_s = self._measured_time(started_s)

        def loop(operation: Callable[[], None]) -> int:
            counted = 0
            while time.monotonic() < ended_s:
                operation()
                counted += began_s <= time.monotonic() < ended_s
            return counted

        _, *counts = _at_once([partial(self._announce, started_s), *(partial(loop, each) for each in operations)])
        return sum(counts)

    def _committer(self, number: int) -> Callable[[], None]:
        consumer, offsets = self._consumer({}), count()

        def commit() -> None:
            position = TopicPartition("narrow-0", number % PARTITIONS["narrow"], next(offsets))
            [committed] = consumer.commit(offsets=[position], asynchronous=False)
            _check(committed.error)

        return commit

    def _transactor(self, number: int) -> Callable[[], None]:
        producer, consumer = self._producer({"transactional.id": f"copier-{number}"}), self._consumer({})
        producer.init_transactions(_TIMEOUT_S)

        def transact() -> None:
            producer.begin_transaction()
            for topic in range(TOPICS):
                producer.produce(f"narrow-{topic}", _VALUE, partition=(number + topic) % PARTITIONS["narrow"])
            positions = [TopicPartition("wide-0", number, 1)]
            producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), _TIMEOUT_S)
            producer.commit_transaction(_TIMEOUT_S)

        return transact

    def _monitor(self, _: int) -> Callable[[], None]:
        """An admin client has no `close`. It disconnects when the returned function is released."""
        admin = AdminClient(self._settings)
        latest = {each: OffsetSpec.latest() for each in _partitions("wide", PARTITIONS["wide"])}

        def monitor() -> None:
            admin.list_topics(timeout=_TIMEOUT_S)
            for future in admin.list_offsets(latest).values():
                future.result(_TIMEOUT_S)

        return monitor

    def _producer(self, settings: dict[str, object]) -> Producer:
        producer = Producer({**self._settings, **settings})
        self._opened.append(producer)
        return producer

    def _consumer(self, settings: dict[str, object]) -> Consumer:
        consumer = Consumer({**self._settings, "group.id": uuid4().hex, **settings})
        self._opened.append(consumer)
        return consumer

    def _measured_time(self, started_s: float) -> tuple[float, float]:
        began_s = started_s + self._settling_ms / 1_000
        return began_s, began_s + self._measured_ms / 1_000

    def _announce(self, started_s: float) -> None:
        for mark, at_s in zip(("began", "ended"), self._measured_time(started_s), strict=True):
            _sleep_until(at_s)
            print(mark, flush=True)


def _partitions(width: str, each_topic: int) -> list[TopicPartition]:
    return [TopicPartition(f"{width}-{topic}", index) for topic in range(TOPICS) for index in range(each_topic)]


def _mark(producer: Producer, partitions: Sequence[TopicPartition]) -> list[TopicPartition]:
    """Write a record to each partition. Returns the partitions with the offsets of these records."""
    offsets: dict[tuple[str, int], int] = {}

    def delivered(error: KafkaError | None, record: Message) -> None:
        _check(error)
        offsets[record.topic(), record.partition()] = record.offset()

    for each in partitions:
        producer.produce(each.topic, _VALUE, partition=each.partition, on_delivery=delivered)
    if producer.flush(_TIMEOUT_S):
        raise TimeoutError(f"records are not acknowledged after {_TIMEOUT_S} s")
    return [TopicPartition(each.topic, each.partition, offsets[each.topic, each.partition]) for each in partitions]


def _reach(consumer: Consumer, marks: list[TopicPartition]) -> None:
    """Read the marks, which proves that the consumer is at the end of all its partitions."""
    consumer.assign(marks)
    for _ in marks:
        _next_record(consumer)


def _next_record(consumer: Consumer) -> Message:
    deadline_s = time.monotonic() + _TIMEOUT_S
    while (record := consumer.poll(_POLL_S)) is None:
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"a record is missing after {_TIMEOUT_S} s")
    _check(record.error())
    return record


def _check(error: KafkaError | None) -> None:
    if error is not None:
        raise KafkaException(error)


def _sleep_until(due_s: float) -> None:
    time.sleep(max(0, due_s - time.monotonic()))


def _at_once[T](calls: Sequence[Callable[[], T]]) -> list[T]:
    """Run each call in a thread of its own, and return the results."""
    with ThreadPoolExecutor(max(1, len(calls))) as threads:
        return [future.result() for future in [threads.submit(call) for call in calls]]


def _run(bootstrap: str, settling_ms: str, measured_ms: str, kind: str, name: str, *numbers: str) -> Iterable[float]:
    applications = Applications(bootstrap, int(settling_ms), int(measured_ms))
    if kind == "Following":
        results = applications.follow(Following(name, *map(int, numbers)))
    else:
        results = [applications.repeat(Repeating(name, *map(int, numbers)))]
    applications.close()
    return results


if __name__ == "__main__":
    for line in sys.stdin:
        print(*_run(*line.split()), flush=True)
