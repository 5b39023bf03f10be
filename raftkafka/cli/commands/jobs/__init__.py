"""`rk jobs`."""

from raftkafka.cli.commands.jobs.command import jobs

__all__ = ["jobs"]
