"""`rk capture`."""

from raftkafka.cli.commands.capture.command import capture

__all__ = ["capture"]
