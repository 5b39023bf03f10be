"""An application: a process with a producer and a consumer, which stops them or crashes once records have arrived."""

from __future__ import annotations

import asyncio
import os
import socket
from contextlib import AsyncExitStack, nullcontext, suppress
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple, NoReturn

import confluent_kafka
import uvloop

from benchmarks.load.script import documents
from benchmarks.soak.visitors import reset_on_close
from raftkafka.client import Consumer, Producer, ShareConsumer

LIBRARIES: Final = ("librdkafka", "native")
PRODUCERS: Final = ("plain", "idempotent", "transactional", "large", "gzip", "lz4", "zstd")
CONSUMERS: Final = ("assigned", "classic", "consumer", "share")
PARTITIONS: Final = 3
_ROUNDS: Final = 3
"""An application ends after this many polls with records."""
_POLL_MS: Final = 500


class Application(NamedTuple):
    """What one process does. `name` is its topic, its group and its client id. With an `authority`, it uses TLS."""

    name: str
    bootstrap: str
    authority: Path | None
    library: str
    producer: str
    consumer: str
    transactional_id: str
    crashes: bool

    def run(self) -> None:
        if self.library == "native":
            uvloop.run(_with_native_client(self))
        else:
            _with_librdkafka(self)

    def values(self) -> list[bytes]:
        return [Random(1).randbytes(900_000)] if self.producer == "large" else documents(200, 500)

    def producer_settings(self) -> dict[str, Any]:
        return {
            "plain": {"enable_idempotence": False, "acks": 1},
            "idempotent": {"enable_idempotence": True},
            "transactional": {"transactional_id": self.transactional_id},
            "large": {},
        }.get(self.producer, {"compression_type": self.producer})

    def consumer_settings(self) -> dict[str, Any]:
        protocol = {"group_protocol": "consumer"} if self.consumer == "consumer" else {}
        return (
            {"group_id": self.name} | ({} if self.consumer == "share" else {"auto_offset_reset": "earliest"}) | protocol
        )


async def _with_native_client(own: Application) -> None:
    shared: dict[str, Any] = {"client_id": own.name, "allow_auto_create_topics": False, "busy_poll_us": 0}
    if own.authority:
        shared |= {"security_protocol": "SSL", "ssl_cafile": str(own.authority)}
    kind = ShareConsumer if own.consumer == "share" else Consumer
    async with AsyncExitStack() as stack:
        producer = await stack.enter_async_context(Producer(own.bootstrap, **shared, **own.producer_settings()))
        consumer: Any = await stack.enter_async_context(kind(own.bootstrap, **shared, **own.consumer_settings()))
        if own.consumer == "assigned":
            consumer.assign(await consumer.partitions_for(own.name))
        else:
            consumer.subscribe([own.name])
        rounds, values = 0, own.values()
        while rounds < _ROUNDS:
            async with producer.transaction() if own.producer == "transactional" else nullcontext():
                await asyncio.gather(*[producer.send(own.name, value) for value in values])
            if records := await consumer.poll(_POLL_MS):
                rounds += 1
                for record in records[::2] if own.consumer == "share" else ():  # the others stay locked
                    consumer.acknowledge(record)
                await consumer.commit()
        if own.crashes:
            _crash()


def _with_librdkafka(own: Application) -> None:
    shared: dict[str, Any] = {"bootstrap.servers": own.bootstrap, "client.id": own.name, "log_level": 3}
    if own.authority:
        shared |= {"security.protocol": "SSL", "ssl.ca.location": str(own.authority)}
    kind = confluent_kafka.ShareConsumer if own.consumer == "share" else confluent_kafka.Consumer
    producer = confluent_kafka.Producer(shared | _dotted(own.producer_settings()))
    consumer: Any = kind(shared | _dotted(own.consumer_settings()))
    if own.consumer == "classic":
        # Otherwise librdkafka may never join. See "librdkafka can fail to join" in docs/reference/programs.md.
        consumer.list_topics(own.name)
    if own.consumer == "assigned":
        consumer.assign([confluent_kafka.TopicPartition(own.name, each) for each in range(PARTITIONS)])
    else:
        consumer.subscribe([own.name])
    if is_transactional := own.producer == "transactional":
        producer.init_transactions()
    rounds, values, poll_s = 0, own.values(), _POLL_MS / 1_000
    while rounds < _ROUNDS:
        if is_transactional:
            producer.begin_transaction()
        for value in values:
            producer.produce(own.name, value, on_delivery=_raise_failure)
        producer.flush()
        if is_transactional:
            producer.commit_transaction()
        records = consumer.poll(poll_s) if own.consumer == "share" else consumer.consume(len(values), poll_s)
        rounds += any(each.error() is None for each in records)
    if own.crashes:
        _crash()
    consumer.close()


def _dotted(settings: dict[str, Any]) -> dict[str, Any]:
    return {key.replace("_", "."): value for key, value in settings.items()}


def _raise_failure(error: object, _: object) -> None:
    if error is not None:
        raise confluent_kafka.KafkaException(error)


def _crash() -> NoReturn:
    """Reset all connections of this process, without leaving the group or closing a fetch session."""
    for each in list(Path("/proc/self/fd").iterdir()):
        with suppress(OSError), socket.socket(fileno=os.dup(int(each.name))) as link:  # not all are sockets
            reset_on_close(link)
    os._exit(0)
