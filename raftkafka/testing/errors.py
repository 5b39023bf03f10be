"""The errors and warnings of test clusters. Layer 6."""

from __future__ import annotations

from raftkafka.model.errors import RaftKafkaError


class ClusterError(RaftKafkaError):
    """The cluster cannot do what the test asked for, or a node exited unexpectedly."""


class WaitTimeoutError(ClusterError, TimeoutError):
    """The records or commits that the test waited for did not arrive. The message says how far they got."""


class NoEffectWarning(UserWarning):
    """A call of `KafkaContainer` was accepted, but has an effect only with Docker."""
