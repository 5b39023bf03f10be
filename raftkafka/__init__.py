"""raftkafka: a Kafka-compatible broker in Python; every node embeds a Raft state machine, so there is no ZooKeeper."""

from raftkafka import _process_one

_process_one.protect()

__version__ = "0.7.0"
