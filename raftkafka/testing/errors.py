"""The errors and warnings of test clusters. Layer 6."""

from __future__ import annotations

from types import UnionType

from raftkafka.model.errors import RaftKafkaError


class ClusterError(RaftKafkaError):
    """The cluster cannot do what the test asked for, or a node exited unexpectedly."""


def check_type(name: str, value: object, kind: type | UnionType) -> None:
    """Raise ClusterError now, instead of a puzzling error later in a node."""
    if not isinstance(value, kind):
        raise ClusterError(f"{name} must be {getattr(kind, '__name__', kind)}, not {value!r}")


class WaitTimeoutError(ClusterError, TimeoutError):
    """The records or commits that the test waited for did not arrive. The message says how far they got."""


class NoEffectWarning(UserWarning):
    """A call of `KafkaContainer` was accepted, but has an effect only with Docker."""
