"""confluent-kafka, which wraps librdkafka."""

from __future__ import annotations

import json
import os
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

NAMES = {
    "protocol": "security.protocol",
    "ca": "ssl.ca.location",
    "mechanism": "sasl.mechanism",
    "user": "sasl.username",
    "password": "sasl.password",
}


def security():
    told = json.loads(os.environ.get("CLIENT_SECURITY", "{}"))
    found = {NAMES[name]: value for name, value in told.items() if name in NAMES}
    if "certificate" in told:
        found |= {"ssl.certificate.location": told["certificate"], "ssl.key.location": told["certificate"]}
    if "token" in told:
        found["oauth_cb"] = lambda _: (told["token"], time.time() + 3_000)
    return found


def replay(common: dict, topic: str, left: int) -> None:
    settings = {"group.id": "replay", "enable.auto.commit": False, "isolation.level": "read_committed"}
    consumer = Consumer(common | settings)
    consumer.assign([TopicPartition(topic, each, OFFSET_BEGINNING) for each in range(left)])
    while left:
        one = consumer.poll()
        if one.error():
            sys.exit(str(one.error()))
        said = one.partition(), one.offset(), f"x{one.key().hex()}", f"x{(one.value() or b'').hex()}"
        print("record", *said, flush=True)
        left -= one.key() == b"end"
    consumer.close()


def main(servers: str, action: str, topic: str, *rest: str) -> None:
    common = {"bootstrap.servers": servers, **security()}
    if action in ("create", "delete"):
        admin = AdminClient(common)
        asked = admin.create_topics([NewTopic(topic, int(rest[0]))]) if rest else admin.delete_topics([topic])
        asked[topic].result()
    elif action == "produce":
        codec, first, count = rest[0], int(rest[1]), int(rest[2])
        producer = Producer({**common, "compression.type": codec, "enable.idempotence": True, "linger.ms": 5})

        def sent(error, message):
            if error is None:
                print("sent", message.partition(), message.offset(), message.value().decode(), flush=True)

        for number in range(first, first + count):
            producer.produce(topic, f"{number}", f"k{number % 5}", headers={"codec": codec}, on_delivery=sent)
            producer.poll(0.001)
        producer.flush()
    elif action == "at":
        consumer = Consumer({**common, "group.id": "times"})
        partitions = consumer.list_topics(topic).topics[topic].partitions
        for each in consumer.offsets_for_times([TopicPartition(topic, at, int(rest[0])) for at in partitions]):
            print("at", each.partition, max(-1, each.offset), flush=True)
    elif action == "replay":
        replay(common, topic, int(rest[0]))
    else:
        settings = {**common, "group.id": rest[0], "auto.offset.reset": "earliest", "session.timeout.ms": 6000}
        if isolation := os.environ.get("CLIENT_ISOLATION"):
            settings["isolation.level"] = isolation
        consumer = Consumer({**settings, "enable.auto.commit": False})
        consumer.subscribe([topic])
        left = int(rest[1]) if action == "consume" else sys.maxsize
        while left:
            message = consumer.poll(0.2)
            if message is None or message.error():
                continue
            header = message.headers()[0][1].decode()
            said = message.partition(), message.offset(), message.key().decode(), message.value().decode(), header
            print("got", *said, flush=True)
            left -= 1
            if action == "member":
                consumer.commit(message, asynchronous=False)
                time.sleep(0.002)
        consumer.commit(asynchronous=False)
        consumer.close()


main(*sys.argv[1:])
