"""`rk deploy`: the files of a secured cluster on several machines. Layer 5."""

from raftkafka.cli.deploy.command import deploy

__all__ = ["deploy"]
