"""The members of README.md with confluent-kafka, each in a thread."""

from __future__ import annotations

import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition

STRATEGIES = {"eager": "range", "cooperative": "cooperative-sticky"}


def say(*words: object) -> None:
    os.write(1, " ".join([f"{time.time() * 1_000:.0f}", *map(str, words)]).encode() + b"\n")


def settings(servers: str, group: str, options: dict[str, str]) -> dict[str, object]:
    found = {"bootstrap.servers": servers, "group.id": group, "enable.auto.commit": False}
    found["auto.offset.reset"] = "earliest"
    if strategy := STRATEGIES.get(options["protocol"]):
        found |= {"partition.assignment.strategy": strategy, "heartbeat.interval.ms": 500}
    else:
        found["group.protocol"] = "consumer"
    names = {"assignor": "group.remote.assignor", "instance": "group.instance.id"}
    return found | {names[name]: value for name, value in options.items() if name in names}


def member(name: str, config: dict[str, object], topics: str, delay_s: float, leaving: threading.Event) -> None:
    def listener(event: str):
        def called(_: Consumer, partitions: list[TopicPartition]) -> None:
            time.sleep(delay_s)
            say(name, event, *(f"{each.topic}:{each.partition}" for each in partitions))

        return called

    say(name, "started")
    consumer = Consumer(config)
    consumer.subscribe(topics.split(","), listener("assigned"), listener("revoked"), listener("lost"))
    time.sleep(delay_s)
    while not leaving.is_set():
        if (message := consumer.poll(0.2)) is None:
            continue
        if error := message.error():
            say(name, "failed" if error.fatal() or error.name() == "_FATAL" else "warning", error)
            continue
        partition = f"{message.topic()}:{message.partition()}"
        say(name, "read", partition, message.offset())
        # A commit for each record would not keep up with the load.
        if message.offset() % 10 == 0:
            try:
                [done] = consumer.commit(message, asynchronous=False)
                say(name, *(("warning", done.error) if done.error else ("committed", partition, done.offset)))
            except KafkaException as error:
                say(name, "warning", error)
    consumer.close()
    say(name, "left")


def main(servers: str) -> None:
    leaving = {}
    for line in sys.stdin:
        command, name, *rest = line.split()
        if command == "leave":
            leaving.pop(name).set()
            continue
        options = dict(each.split("=") for each in rest[2:])
        leaving[name] = threading.Event()
        delay_s = int(options.get("delay_ms", 0)) / 1_000
        arguments = (name, settings(servers, rest[0], options), rest[1], delay_s, leaving[name])
        threading.Thread(target=member, args=arguments, daemon=True).start()
    os._exit(0)


main(sys.argv[1])
