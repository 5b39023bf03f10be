"""`kafka-share-groups.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.share_groups.command import run

__all__ = ["run"]
