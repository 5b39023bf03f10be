"""`kafka-reassign-partitions.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.reassign_partitions.command import run

__all__ = ["run"]
