"""`kafka-console-consumer.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.console_consumer.command import run

__all__ = ["run"]
