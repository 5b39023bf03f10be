"""`kafka-topics.sh`."""

from raftkafka.operations.kafka_scripts.topics.command import run

__all__ = ["run"]
