"""`rk user`."""

from raftkafka.cli.commands.user.command import user

__all__ = ["user"]
