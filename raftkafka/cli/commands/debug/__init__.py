"""`rk debug`: collect what another person needs to find a fault."""

from raftkafka.cli.commands.debug.command import debug

__all__ = ["debug"]
