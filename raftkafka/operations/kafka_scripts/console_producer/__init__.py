"""`kafka-console-producer.sh`."""

from raftkafka.operations.kafka_scripts.console_producer.command import run

__all__ = ["run"]
