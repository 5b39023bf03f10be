"""`rk produce`."""

from raftkafka.cli.commands.produce.command import produce

__all__ = ["produce"]
