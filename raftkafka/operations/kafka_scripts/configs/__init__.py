"""`kafka-configs.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.configs.command import run

__all__ = ["run"]
