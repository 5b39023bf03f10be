"""kafka-python."""

from __future__ import annotations

import json
import os
import sys
import time

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import NewTopic
from kafka.net.sasl.oauth import AbstractTokenProvider

NAMES = {
    "protocol": "security_protocol",
    "ca": "ssl_cafile",
    "mechanism": "sasl_mechanism",
    "user": "sasl_plain_username",
    "password": "sasl_plain_password",
}


class Token(AbstractTokenProvider):
    def __init__(self, token):
        self._token = token

    def token(self):
        return self._token


def security():
    told = json.loads(os.environ.get("CLIENT_SECURITY", "{}"))
    found = {NAMES[name]: value for name, value in told.items() if name in NAMES}
    if "certificate" in told:
        found |= {"ssl_certfile": told["certificate"], "ssl_keyfile": told["certificate"]}
    if "token" in told:
        found["sasl_oauth_token_provider"] = Token(told["token"])
    return found


def replay(common: dict, topic: str, left: int) -> None:
    consumer = KafkaConsumer(topic, **common, isolation_level="read_committed", auto_offset_reset="earliest")
    while left:
        one = next(consumer)
        print("record", one.partition, one.offset, f"x{one.key.hex()}", f"x{(one.value or b'').hex()}", flush=True)
        left -= one.key == b"end"
    consumer.close()


def main(servers: str, action: str, topic: str, *rest: str) -> None:
    common = {"bootstrap_servers": servers.split(","), **security()}
    if action == "create":
        KafkaAdminClient(**common).create_topics([NewTopic(topic, int(rest[0]), -1)])
    elif action == "delete":
        KafkaAdminClient(**common).delete_topics([topic])
    elif action == "produce":
        codec, first, count = rest[0], int(rest[1]), int(rest[2])
        compression = None if codec == "none" else codec
        producer = KafkaProducer(**common, compression_type=compression, acks="all", linger_ms=5)

        def sent(value):
            return lambda at: print("sent", at.partition, at.offset, value, flush=True)

        for number in range(first, first + count):
            key, header = f"k{number % 5}".encode(), [("codec", codec.encode())]
            future = producer.send(topic, f"{number}".encode(), key, header)
            future.add_callback(sent(number))
            time.sleep(0.001)
        producer.flush()
        producer.close()
    elif action == "at":
        consumer = KafkaConsumer(**common)
        partitions = [TopicPartition(topic, at) for at in consumer.partitions_for_topic(topic)]
        found = consumer.offsets_for_times(dict.fromkeys(partitions, int(rest[0])))
        for each in partitions:
            print("at", each.partition, -1 if found[each] is None else found[each].offset, flush=True)
    elif action == "replay":
        replay(common, topic, int(rest[0]))
    else:
        settings = {"group_id": rest[0], "auto_offset_reset": "earliest", "session_timeout_ms": 6000}
        settings["isolation_level"] = os.environ.get("CLIENT_ISOLATION", "read_uncommitted")
        consumer = KafkaConsumer(topic, **common, **settings, enable_auto_commit=False)
        left = int(rest[1]) if action == "consume" else sys.maxsize
        while left:
            # If a poll ends while the member is joining, the client sometimes fails to apply its assignment.
            for records in consumer.poll(10_000, max_records=min(left, 100)).values():
                for one in records:
                    header = one.headers[0][1].decode()
                    print("got", one.partition, one.offset, one.key.decode(), one.value.decode(), header, flush=True)
                    left -= 1
                if action == "member":
                    consumer.commit()
        consumer.commit()
        consumer.close()


main(*sys.argv[1:])
