"""`rk schema`. Layer 5."""

from raftkafka.cli.schema.command import schema

__all__ = ["schema"]
