"""The workers of README.md with confluent-kafka, each in a thread. It can neither renew locks nor limit a fetch."""

from __future__ import annotations

import os
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, KafkaException, Message, ShareConsumer


def say(*words: object) -> None:
    os.write(1, " ".join([f"{time.time() * 1_000:.0f}", *map(str, words)]).encode() + b"\n")


def verdict(message: Message) -> str:
    verdicts = message.value().decode().split(",")
    return verdicts[min(message.delivery_count(), len(verdicts)) - 1]


def place(message: Message) -> str:
    return f"{message.topic()}:{message.partition()} {message.offset()}"


def work(name: str, consumer: ShareConsumer, work_s: float) -> None:
    say(name, "polling")
    messages = []
    for message in consumer.poll(0.2):
        if message.error():
            say(name, "warning", message.error())
        else:
            say(name, "got", place(message), message.delivery_count(), verdict(message))
            messages.append(message)
    if not messages:
        return
    time.sleep(work_s)
    for message in messages:
        consumer.acknowledge(message, AcknowledgeType[verdict(message).upper()])
    errors = {(each.topic, each.partition): error for each, error in consumer.commit_sync().items()}
    for message in messages:
        if errors.get((message.topic(), message.partition()), "no result") is None:
            say(name, "confirmed", place(message), verdict(message))
    for error in filter(None, errors.values()):
        say(name, "warning", error)


def worker(name: str, config: dict[str, object], topics: str, work_s: float, leaving: threading.Event) -> None:
    say(name, "started")
    with ShareConsumer(config) as consumer:
        consumer.subscribe(topics.split(","))
        while not leaving.is_set():
            try:
                work(name, consumer, work_s)
            except KafkaException as error:
                say(name, "failed" if error.args[0].fatal() else "warning", error)
    say(name, "left")


def main(servers: str) -> None:
    threading.excepthook = lambda raised: say(raised.thread.name, "failed", repr(raised.exc_value))
    leaving = {}
    for line in sys.stdin:
        command, name, *rest = line.split()
        if command == "leave":
            leaving.pop(name).set()
            continue
        options = dict(each.split("=") for each in rest[2:])
        leaving[name] = threading.Event()
        config = {"bootstrap.servers": servers, "group.id": rest[0], "share.acknowledgement.mode": "explicit"}
        arguments = (name, config, rest[1], int(options.get("work_ms", 0)) / 1_000, leaving[name])
        threading.Thread(target=worker, name=name, args=arguments, daemon=True).start()
    os._exit(0)


main(sys.argv[1])
