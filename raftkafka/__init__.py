"""raftkafka: a Kafka-compatible broker in Python; every node embeds a Raft state machine, so there is no ZooKeeper."""

from raftkafka import _process_one

_process_one.protect()

from raftkafka.model.compiled import loader  # noqa: E402 - a signal must not wait for any import

loader.choose()

__version__ = "0.7.0"
