"""`rk schedule`."""

from raftkafka.cli.commands.schedule.command import schedule

__all__ = ["schedule"]
