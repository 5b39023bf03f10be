"""Copies a topic in transactions, with librdkafka."""

from __future__ import annotations

import signal
import sys
import time
from collections.abc import Sequence

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

PATIENCE_S = 60.0
BATCH = 100


def main(servers: str, transactional_id: str, group: str, source: str, copies: str, protocol: str) -> None:
    running = [True]
    signal.signal(signal.SIGTERM, lambda *_: running.clear())
    producer = Producer(
        {
            "bootstrap.servers": servers,
            "transactional.id": transactional_id,
            "transaction.timeout.ms": 10_000,
            # See "librdkafka can hang while it sends offsets" in docs/reference/programs.md.
            "connections.max.idle.ms": 3_000,
        }
    )
    consumer = Consumer(
        {
            "bootstrap.servers": servers,
            "group.id": group,
            "group.protocol": protocol,
            **({"session.timeout.ms": 6_000, "heartbeat.interval.ms": 1_000} if protocol == "classic" else {}),
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
        }
    )
    retried(lambda: producer.init_transactions(PATIENCE_S))
    consumer.subscribe([source])
    while running:
        if messages := [each for each in consumer.consume(BATCH, timeout=0.2) if each.error() is None]:
            copy(producer, consumer, messages, copies)
    consumer.close()


def copy(producer: Producer, consumer: Consumer, messages: Sequence[Message], copies: str) -> None:
    producer.begin_transaction()
    try:
        for each in messages:
            producer.produce(copies, each.value(), partition=each.partition())
        read = consumer.position(consumer.assignment())
        retried(lambda: producer.send_offsets_to_transaction(read, consumer.consumer_group_metadata(), PATIENCE_S))
        retried(lambda: producer.commit_transaction(PATIENCE_S))
        print(time.strftime("%X"), len(messages), "records", flush=True)
    except KafkaException as error:
        if not error.args[0].txn_requires_abort():
            raise
        print(time.strftime("%X"), "aborted:", error, flush=True)
        retried(lambda: producer.abort_transaction(PATIENCE_S))
        rewind(consumer)


def rewind(consumer: Consumer) -> None:
    """Seek to the committed offsets: `position` has advanced past the messages of the aborted transaction."""
    for each in retried(lambda: consumer.committed(consumer.assignment(), PATIENCE_S)):
        consumer.seek(TopicPartition(each.topic, each.partition, max(0, each.offset)))


def retried(act):
    while True:
        try:
            return act()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise
            print(time.strftime("%X"), "again:", error, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
