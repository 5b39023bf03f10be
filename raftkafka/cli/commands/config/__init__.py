"""`rk config`."""

from raftkafka.cli.commands.config.command import config

__all__ = ["config"]
