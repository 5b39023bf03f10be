"""An application on confluent-kafka: a steady producer, and a consumer group that reads its records.

`python -m tests.deployment.machines.load SETTINGS TOPIC` takes librdkafka's settings as JSON. For each line on standard input, it
waits for further records in each partition, writes over new connections too, and prints a line. At the end of the input
it checks that no write has failed, and that the topic holds exactly the acknowledged records, at their offsets.
"""

from __future__ import annotations

import itertools
import json
import sys
import threading
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

from tests.support.waiting import wait_until

PARTITIONS: Final = 6
MORE: Final = 20
PAUSE_S: Final = 0.025
"""Each partition gets several records a second, so no restart goes unseen. More would starve the commands under test."""
PATIENCE_S: Final = 120.0
"""Also the time after which a write fails. It is the default of Kafka's Java client, and less than librdkafka's."""

Records = dict[tuple[int, int], bytes]
"""Values by partition and offset."""


class Load:
    def __init__(self, settings: dict[str, Any], topic: str) -> None:
        self._settings = settings
        self._topic = topic
        self._numbers = itertools.count()
        self._failures: list[str] = []
        self._counts: Counter[int] = Counter()
        self.acknowledged: Records = {}
        self.read: Records = {}
        self.slowest_s = 0.0

    def write(self, stop: threading.Event) -> None:
        producer = self._producer()
        for partition in itertools.cycle(range(PARTITIONS)):
            if stop.wait(PAUSE_S):
                break
            self._send(producer, partition)
            producer.poll(0)
        assert producer.flush(2 * PATIENCE_S) == 0

    def follow(self, stop: threading.Event) -> None:
        consumer = Consumer({**self._settings, "group.id": "invoices", "auto.offset.reset": "earliest"})
        consumer.subscribe([self._topic])
        while not stop.is_set():
            _take(consumer, self.read)
        consumer.close()

    def check_progress(self) -> None:
        """Established connections survive a bad certificate, so a new producer must get through as well."""
        wanted = {partition: self._counts[partition] + MORE for partition in range(PARTITIONS)}
        self._reach(lambda: all(self._counts[each] >= count for each, count in wanted.items()), "writes go on")
        producer = self._producer()
        for partition in range(PARTITIONS):
            self._send(producer, partition)
        assert producer.flush(2 * PATIENCE_S) == 0
        assert not self._failures, self._failures[:10]

    def check_records(self) -> None:
        assert not self._failures, self._failures[:10]
        assert len(self.acknowledged) == next(self._numbers), "two records were acknowledged at one offset"
        self._reach(lambda: len(self.read) >= len(self.acknowledged), "the group has read everything")
        assert self.read == self.acknowledged, "the group has read other records than were acknowledged"
        assert self._stored() == self.acknowledged, "the topic holds other records than were acknowledged"

    def _reach(self, condition: Callable[[], bool], what: str) -> None:
        """A failed write ends the wait at once."""

        def holds() -> bool:
            if condition():
                return True
            assert not self._failures, self._failures[:10]
            return False

        wait_until(holds, what, timeout_s=PATIENCE_S)

    def _producer(self) -> Producer:
        return Producer({**self._settings, "enable.idempotence": True, "delivery.timeout.ms": int(PATIENCE_S * 1000)})

    def _send(self, producer: Producer, partition: int) -> None:
        producer.produce(self._topic, b"order %d" % next(self._numbers), partition=partition, on_delivery=self._settle)

    def _settle(self, error: KafkaError | None, message: Message) -> None:
        if error is not None:
            self._failures.append(f"{message.value()}: {error}")
            return
        self.acknowledged[message.partition(), message.offset()] = message.value()
        self._counts[message.partition()] += 1
        self.slowest_s = max(self.slowest_s, message.latency())

    def _stored(self) -> Records:
        consumer = Consumer({**self._settings, "group.id": "invoices", "enable.auto.commit": False})
        places = [TopicPartition(self._topic, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)]
        count = sum(consumer.get_watermark_offsets(place, PATIENCE_S)[1] for place in places)
        consumer.assign(places)
        stored: Records = {}
        self._reach(lambda: _take(consumer, stored) >= count, "the topic is read to its end")
        consumer.close()
        return stored


def _take(consumer: Consumer, records: Records) -> int:
    """Add what has arrived, and return the number of records. After a rebalance, a record may arrive again."""
    for message in consumer.consume(10_000, 0.2):
        assert message.error() is None, message.error()
        assert records.setdefault((message.partition(), message.offset()), message.value()) == message.value()
    return len(records)


def main(settings: str, topic: str) -> None:
    load = Load(json.loads(settings), topic)
    written, read = threading.Event(), threading.Event()
    with ThreadPoolExecutor() as pool:
        writer, reader = pool.submit(load.write, written), pool.submit(load.follow, read)
        try:
            while sys.stdin.readline():
                load.check_progress()
                print(f"{len(load.acknowledged)} writes, none failed, slowest {load.slowest_s:.1f} s", flush=True)
            written.set()
            writer.result()
            load.check_records()
        finally:
            written.set()
            read.set()
            writer.result()
            reader.result()
    print(f"{len(load.acknowledged)} records are stored once each, and the group has read them", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
