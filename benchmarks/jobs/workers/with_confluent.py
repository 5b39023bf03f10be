"""A worker with confluent-kafka."""

from __future__ import annotations

import os
import sys
import threading

from confluent_kafka import AcknowledgeType, ShareConsumer
from contract import on_stop, wait_for_start, work


def main(addresses: str, name: str) -> None:
    settings = {"group.id": name, "share.acknowledgement.mode": "explicit", "max.poll.records": 1}
    stopping = threading.Event()
    wait_for_start()
    on_stop(stopping.set)
    with ShareConsumer({"bootstrap.servers": addresses, **settings}) as consumer:
        consumer.subscribe([name])
        while not stopping.is_set():
            for message in consumer.poll(0.1):
                if message.error():
                    print(message.error(), file=sys.stderr)
                elif not stopping.is_set():
                    work(message.value())
                    consumer.acknowledge(message, AcknowledgeType.ACCEPT)
                    consumer.commit_sync()
    os._exit(0)


main(*sys.argv[1:])
