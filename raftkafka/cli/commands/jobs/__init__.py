"""`rk jobs`. Layer 5."""

from raftkafka.cli.commands.jobs.command import jobs

__all__ = ["jobs"]
