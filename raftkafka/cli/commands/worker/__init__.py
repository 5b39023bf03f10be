"""`rk worker`."""

from raftkafka.cli.commands.worker.command import worker

__all__ = ["worker"]
