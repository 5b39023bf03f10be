"""`rk transaction`."""

from raftkafka.cli.commands.transaction.command import transaction

__all__ = ["transaction"]
