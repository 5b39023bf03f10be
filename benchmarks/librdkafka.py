"""The program that `comparison.py` runs against both brokers: one measurement, one number on standard output."""

from __future__ import annotations

import json
import os
import socket
import ssl
import sys
import time
from itertools import cycle, islice
from random import Random

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec

from benchmarks.figures import percentile

QUIET = {"log_level": 3, **json.loads(os.environ.get("BENCH_CLIENT", "{}"))}
"""Settings for every client: minimal logging, plus those that the broker requires."""


def create(servers: str, topic: str, partitions: int) -> None:
    admin = AdminClient({"bootstrap.servers": servers, **QUIET})
    admin.create_topics([NewTopic(topic, partitions, 1)])[topic].result()


def delete(servers: str, topic: str) -> None:
    admin = AdminClient({"bootstrap.servers": servers, **QUIET})
    admin.delete_topics([topic])[topic].result()


def producer(servers: str, **settings: object) -> Producer:
    common = {"bootstrap.servers": servers, **QUIET}
    return Producer(common | {key.replace("_", "."): value for key, value in settings.items()})


def produce(servers: str, topic: str, count: int, size: int) -> float:
    """Records per second in bulk."""
    client, value = producer(servers), bytes(size)
    client.list_topics(topic)
    began = time.perf_counter()
    for number in range(count):
        while True:
            try:
                client.produce(topic, value, partition=0)
                break
            except BufferError:
                client.poll(0.01)
        if number % 1_000 == 0:
            client.poll(0)
    client.flush()
    return count / (time.perf_counter() - began)


def documents(servers: str, topic: str, count: int, batch_bytes: int) -> float:
    """Records per second in full batches. The values are JSON of about 100 bytes, which gzip reduces to a quarter."""
    random, states = Random(1), ("new", "paid", "sent")
    values = [
        f'{{"id":{random.getrandbits(40)},"customer":"customer-{random.randrange(10_000)}",'
        f'"state":"{random.choice(states)}","amount":{random.random():.12f},"unit":"EUR"}}'.encode()
        for _ in range(20_000)
    ]
    client = producer(servers, linger_ms=100, batch_size=batch_bytes, queue_buffering_max_messages=count)
    before = _end_offset(servers, topic)
    client.list_topics(topic)
    began = time.perf_counter()
    for value in islice(cycle(values), count):
        client.produce(topic, value, partition=0)
    client.flush()
    took_s = time.perf_counter() - began
    if (stored := _end_offset(servers, topic) - before) != count:
        raise SystemExit(f"{servers} has stored {stored} of {count} records")
    return count / took_s


def _end_offset(servers: str, topic: str) -> int:
    admin = AdminClient({"bootstrap.servers": servers, **QUIET})
    (found,) = admin.list_offsets({TopicPartition(topic, 0): OffsetSpec.latest()}).values()
    return int(found.result().offset)


def consume(servers: str, topic: str, count: int, backoff_ms: int = 1_000) -> float:
    """Records per second from the start of the topic.

    librdkafka stops fetching for `backoff_ms` whenever its queue is full. With the default of a second, the result
    mostly counts these pauses, and a faster broker causes more of them.
    """
    settings = {"group.id": "bench", "enable.auto.commit": False, "fetch.queue.backoff.ms": backoff_ms}
    client = Consumer({"bootstrap.servers": servers, **settings, **QUIET})
    client.list_topics(topic)
    client.assign([TopicPartition(topic, 0, 0)])
    began, left = time.perf_counter(), count
    while left > 0:
        left -= len(client.consume(10_000, 1.0))
    took_s = time.perf_counter() - began
    client.close()
    return count / took_s


def one_by_one(servers: str, topic: str, count: int) -> float:
    """Acknowledged records per second, waiting for each acknowledgement before the next send."""
    client, value = producer(servers, linger_ms=0), bytes(100)
    for _ in range(100):
        client.produce(topic, value, partition=0)
        client.flush()
    began = time.perf_counter()
    for _ in range(count):
        client.produce(topic, value, partition=0)
        client.flush()
    return count / (time.perf_counter() - began)


def requests(servers: str, topic: str, count: int, producers: int) -> float:
    """Single-record requests per second, from the given number of producers."""
    clients = [producer(servers, linger_ms=0, batch_num_messages=1) for _ in range(producers)]
    value = bytes(100)
    for client in clients:
        client.list_topics(topic)
    began = time.perf_counter()
    for _ in range(count // producers):
        for client in clients:
            client.produce(topic, value, partition=0)
    for client in clients:
        client.flush()
    return count / (time.perf_counter() - began)


def latency(servers: str, topic: str, count: int) -> float:
    """Milliseconds from `produce` until a consumer holds the record, the 99th percentile at 1,000 records per second."""
    client = producer(servers, linger_ms=0)
    settings = {"bootstrap.servers": servers, "group.id": "bench", "fetch.wait.max.ms": 100, **QUIET}
    reader = Consumer(settings)
    client.produce(topic, b"0", partition=0)
    client.flush()
    reader.assign([TopicPartition(topic, 0, _end_offset(servers, topic) - 1)])
    while reader.poll(1.0) is None:
        pass
    began, sent, found = time.perf_counter(), 0, []
    while len(found) < count:
        while sent < count and time.perf_counter() >= began + sent / 1_000:
            client.produce(topic, repr(began + sent / 1_000), partition=0)
            sent += 1
        client.poll(0)
        message = reader.poll(0.0005)
        if message is not None and message.error() is None:
            found.append(time.perf_counter() - float(message.value()))
    reader.close()
    return percentile(sorted(found), 0.99) * 1_000


def transactions(servers: str, topic: str, count: int, records: int) -> float:
    """Committed transactions per second for one producer, each with the given number of 100-byte records."""
    client, value = producer(servers, linger_ms=0 if records == 1 else 5, transactional_id=f"bench-{topic}"), bytes(100)
    client.init_transactions()

    def run(times: int) -> None:
        for _ in range(times):
            client.begin_transaction()
            for _ in range(records):
                client.produce(topic, value, partition=0)
            client.commit_transaction()

    run(max(1, count // 20))
    began = time.perf_counter()
    run(count)
    return count / (time.perf_counter() - began)


def consume_all(servers: str, topic: str, count: int, committed: int) -> float:
    """Records per second from the start of the topic; `committed` 1: as `read_committed`."""
    level = "read_committed" if committed else "read_uncommitted"
    client = Consumer(
        {
            "bootstrap.servers": servers,
            "group.id": "bench",
            "enable.auto.commit": False,
            "isolation.level": level,
            **QUIET,
        }
    )
    client.list_topics(topic)
    client.assign([TopicPartition(topic, 0, 0)])
    began, left = time.perf_counter(), count
    while left > 0:
        left -= len(client.consume(10_000, 1.0))
    took_s = time.perf_counter() - began
    client.close()
    return count / took_s


def spread(servers: str, topic: str, rounds: int, partitions: int) -> float:
    """Records per second, one in each partition per request."""
    client, value = producer(servers), bytes(100)
    for partition in range(partitions):
        client.produce(topic, value, partition=partition)
    client.flush()
    began = time.perf_counter()
    for _ in range(rounds):
        for partition in range(partitions):
            client.produce(topic, value, partition=partition)
        client.flush()
    return rounds * partitions / (time.perf_counter() - began)


def handshakes(servers: str, topic: str, count: int) -> float:
    """Connections per second, each with a full handshake, closed at once."""
    host, _, port = servers.partition(":")
    context = ssl.create_default_context(cafile=QUIET["ssl.ca.location"])

    def connect() -> None:
        with socket.create_connection((host, int(port))) as plain, context.wrap_socket(plain, server_hostname=host):
            pass

    for _ in range(100):
        connect()
    began = time.perf_counter()
    for _ in range(count):
        connect()
    return count / (time.perf_counter() - began)


ACTIONS = {
    each.__name__: each
    for each in (
        create,
        delete,
        produce,
        documents,
        consume,
        one_by_one,
        requests,
        latency,
        transactions,
        consume_all,
        spread,
        handshakes,
    )
}


def main(action: str, servers: str, topic: str, *numbers: str) -> None:
    print(ACTIONS[action](servers, topic, *map(int, numbers)))


if __name__ == "__main__":
    main(*sys.argv[1:])
