"""`rk backup`: inspect the continuous backup, and restore from it."""

from raftkafka.cli.commands.backup.command import backup

__all__ = ["backup"]
