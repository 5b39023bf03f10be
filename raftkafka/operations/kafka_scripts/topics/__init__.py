"""`kafka-topics.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.topics.command import run

__all__ = ["run"]
