"""`kafka-configs.sh`."""

from raftkafka.operations.kafka_scripts.configs.command import run

__all__ = ["run"]
