"""aiokafka."""

from __future__ import annotations

import asyncio
import json
import os
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.abc import AbstractTokenProvider
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.helpers import create_ssl_context


class Token(AbstractTokenProvider):
    def __init__(self, token):
        self._token = token

    async def token(self):
        return self._token


def security():
    told = json.loads(os.environ.get("CLIENT_SECURITY", "{}"))
    if not told:
        return {}
    own = told.get("certificate")
    found = {
        "security_protocol": told["protocol"],
        "ssl_context": create_ssl_context(cafile=told["ca"], certfile=own, keyfile=own),
    }
    if "mechanism" in told:
        found["sasl_mechanism"] = told["mechanism"]
    if "token" in told:
        found["sasl_oauth_token_provider"] = Token(told["token"])
    elif "user" in told:
        found |= {"sasl_plain_username": told["user"], "sasl_plain_password": told["password"]}
    return found


async def administer(servers: str, action: str, topic: str, *rest: str) -> None:
    admin = AIOKafkaAdminClient(bootstrap_servers=servers, **security())
    await admin.start()
    if action == "create":
        await admin.create_topics([NewTopic(topic, int(rest[0]), 1)])
    else:
        await admin.delete_topics([topic])
    await admin.close()


async def produce(servers: str, topic: str, codec: str, first: int, count: int) -> None:
    compression = None if codec == "none" else codec
    producer = AIOKafkaProducer(
        bootstrap_servers=servers, **security(), compression_type=compression, enable_idempotence=True, linger_ms=5
    )
    await producer.start()
    # The client could reorder records that are sent before it has the topic's metadata.
    await producer.partitions_for(topic)

    async def send(number: int) -> None:
        headers = [("codec", codec.encode())]
        sent = await producer.send(topic, f"{number}".encode(), f"k{number % 5}".encode(), headers=headers)
        at = await sent
        print("sent", at.partition, at.offset, number, flush=True)

    sending = set()
    for number in range(first, first + count):
        # Start the tasks one by one: the order of the calls determines the order of the records.
        task = asyncio.ensure_future(send(number))
        sending.add(task)
        await asyncio.sleep(0.001)
    await asyncio.gather(*sending)
    await producer.stop()


async def at(servers: str, topic: str, time_ms: int) -> None:
    consumer = AIOKafkaConsumer(topic, bootstrap_servers=servers, **security())
    await consumer.start()
    partitions = [TopicPartition(topic, each) for each in consumer.partitions_for_topic(topic)]
    found = await consumer.offsets_for_times(dict.fromkeys(partitions, time_ms))
    for each in partitions:
        print("at", each.partition, -1 if found[each] is None else found[each].offset, flush=True)
    await consumer.stop()


async def consume(servers: str, topic: str, group: str, left: int, *, commits: bool) -> None:
    consumer = AIOKafkaConsumer(
        topic,
        bootstrap_servers=servers,
        **security(),
        group_id=group,
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        session_timeout_ms=6000,
        isolation_level=os.environ.get("CLIENT_ISOLATION", "read_uncommitted"),
    )
    await consumer.start()
    while left:
        for records in (await consumer.getmany(timeout_ms=200, max_records=min(left, 100))).values():
            for one in records:
                header = one.headers[0][1].decode()
                print("got", one.partition, one.offset, one.key.decode(), one.value.decode(), header, flush=True)
                left -= 1
            if commits:
                await consumer.commit()
    await consumer.commit()
    await consumer.stop()


async def replay(servers: str, topic: str, left: int) -> None:
    settings = {"isolation_level": "read_committed", "auto_offset_reset": "earliest"}
    async with AIOKafkaConsumer(topic, bootstrap_servers=servers, **security(), **settings) as consumer:
        while left:
            one = await consumer.getone()
            print("record", one.partition, one.offset, f"x{one.key.hex()}", f"x{(one.value or b'').hex()}", flush=True)
            left -= one.key == b"end"


def main(servers: str, action: str, topic: str, *rest: str) -> None:
    if action in ("create", "delete"):
        asyncio.run(administer(servers, action, topic, *rest))
    elif action == "produce":
        asyncio.run(produce(servers, topic, rest[0], int(rest[1]), int(rest[2])))
    elif action == "at":
        asyncio.run(at(servers, topic, int(rest[0])))
    elif action == "replay":
        asyncio.run(replay(servers, topic, int(rest[0])))
    else:
        left = int(rest[1]) if action == "consume" else sys.maxsize
        asyncio.run(consume(servers, topic, rest[0], left, commits=action == "member"))


main(*sys.argv[1:])
