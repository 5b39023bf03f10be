"""`kafka-share-groups.sh`. Layer 5."""

from raftkafka.cli.scripts.share_groups.command import run

__all__ = ["run"]
