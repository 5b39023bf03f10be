"""`rk link`: make this cluster follow another one, and take over from it."""

from raftkafka.cli.commands.link.command import link

__all__ = ["link"]
