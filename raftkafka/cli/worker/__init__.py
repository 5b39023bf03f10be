"""`rk worker`. Layer 5."""

from raftkafka.cli.worker.command import worker

__all__ = ["worker"]
