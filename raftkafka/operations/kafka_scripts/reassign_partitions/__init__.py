"""`kafka-reassign-partitions.sh`."""

from raftkafka.operations.kafka_scripts.reassign_partitions.command import run

__all__ = ["run"]
