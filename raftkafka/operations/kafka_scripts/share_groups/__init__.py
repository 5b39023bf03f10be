"""`kafka-share-groups.sh`."""

from raftkafka.operations.kafka_scripts.share_groups.command import run

__all__ = ["run"]
