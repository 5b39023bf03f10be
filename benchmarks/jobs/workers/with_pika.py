"""A worker of RabbitMQ with a prefetch of 1. It connects to the first address."""

from __future__ import annotations

import os
import sys
import threading

import pika
from contract import on_stop, wait_for_start, work


def main(addresses: str, name: str) -> None:
    stopping = threading.Event()
    wait_for_start()
    on_stop(stopping.set)
    with pika.BlockingConnection(pika.URLParameters(f"amqp://{addresses.partition(',')[0]}")) as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=1)
        for delivery, _, body in channel.consume(name, inactivity_timeout=0.1):
            if delivery is not None:
                work(body)
            # Cancel first: the acknowledgement would bring another job, and use up one of its deliveries.
            if is_last := stopping.is_set():
                channel.cancel()
            if delivery is not None:
                channel.basic_ack(delivery.delivery_tag)
            if is_last:
                break
    os._exit(0)


main(*sys.argv[1:])
