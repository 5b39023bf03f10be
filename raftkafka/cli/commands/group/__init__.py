"""`rk group`."""

from raftkafka.cli.commands.group.command import group

__all__ = ["group"]
