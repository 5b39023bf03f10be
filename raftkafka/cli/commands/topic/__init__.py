"""`rk topic`."""

from raftkafka.cli.commands.topic.command import topic

__all__ = ["topic"]
