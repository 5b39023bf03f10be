"""`rk log`."""

from raftkafka.cli.commands.log.command import log

__all__ = ["log"]
