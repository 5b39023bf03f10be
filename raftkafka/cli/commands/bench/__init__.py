"""`rk bench`."""

from raftkafka.cli.commands.bench.command import bench

__all__ = ["bench"]
