"""`rk demo`."""

from raftkafka.cli.commands.demo.command import demo

__all__ = ["demo"]
