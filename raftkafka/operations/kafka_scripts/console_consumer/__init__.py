"""`kafka-console-consumer.sh`."""

from raftkafka.operations.kafka_scripts.console_consumer.command import run

__all__ = ["run"]
