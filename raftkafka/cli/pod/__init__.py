"""`rk pod`: what the pods of the Helm chart run. Layer 5."""

from raftkafka.cli.pod.command import pod

__all__ = ["pod"]
