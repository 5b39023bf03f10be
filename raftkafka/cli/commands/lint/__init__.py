"""`rk lint`."""

from raftkafka.cli.commands.lint.command import lint

__all__ = ["lint"]
