"""`rk broker`."""

from raftkafka.cli.commands.broker.command import broker

__all__ = ["broker"]
