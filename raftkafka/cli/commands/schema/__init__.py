"""`rk schema`."""

from raftkafka.cli.commands.schema.command import schema

__all__ = ["schema"]
