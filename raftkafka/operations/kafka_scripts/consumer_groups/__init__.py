"""`kafka-consumer-groups.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.consumer_groups.command import run

__all__ = ["run"]
