"""`kafka-console-producer.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.console_producer.command import run

__all__ = ["run"]
