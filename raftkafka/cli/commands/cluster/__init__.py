"""`rk cluster`."""

from raftkafka.cli.commands.cluster.command import cluster

__all__ = ["cluster"]
