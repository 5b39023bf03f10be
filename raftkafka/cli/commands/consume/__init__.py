"""`rk consume`."""

from raftkafka.cli.commands.consume.command import consume

__all__ = ["consume"]
