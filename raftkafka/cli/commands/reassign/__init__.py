"""`rk reassign`."""

from raftkafka.cli.commands.reassign.command import reassign

__all__ = ["reassign"]
