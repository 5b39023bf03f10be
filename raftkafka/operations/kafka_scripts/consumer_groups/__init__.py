"""`kafka-consumer-groups.sh`."""

from raftkafka.operations.kafka_scripts.consumer_groups.command import run

__all__ = ["run"]
