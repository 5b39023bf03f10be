"""`rk capture`. Layer 5."""

from raftkafka.cli.capture.command import capture

__all__ = ["capture"]
