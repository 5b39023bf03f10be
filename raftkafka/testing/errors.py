"""The errors and warnings of test clusters."""

from __future__ import annotations

import logging
import warnings
from types import UnionType

from raftkafka.model.errors import RaftKafkaError

_log = logging.getLogger("raftkafka.testing")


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


class MissingTopicWarning(UserWarning):
    """A test has read a topic that does not exist, so a misspelt name may have made it pass."""


def warn(warning: Warning, *, stacklevel: int = 1) -> None:
    """Where warnings are errors, it is logged instead, so that a suite that has passed keeps passing."""
    try:
        warnings.warn(warning, stacklevel=stacklevel + 1)
    except type(warning):
        _log.warning("%s", warning)
