"""Decides whether a failed start can succeed later with the same settings.

Layer 5. A port or directory can become free, a disk can be mounted and an address can be assigned, so systemd may
retry. A directory that belongs to another broker or cluster is a permanent error.
"""

from __future__ import annotations

import re
from typing import Final

from raftkafka.model.errors import ConfigurationError, RaftKafkaError, StartupError, UnfitSettingsError

_TOO_MUCH: Final = re.compile(r"refuses this broker: .*(is longer than|listeners are needed|directories are possible)")
"""Matches a registration that exceeds the cluster's limits. An address conflict has the same Kafka error code."""


def blames_settings(error: RaftKafkaError) -> bool:
    """True if the settings, or the files that they name, must be edited."""
    if isinstance(error, ConfigurationError | UnfitSettingsError):
        return True
    if not isinstance(error, StartupError):
        return False
    if _TOO_MUCH.search(str(error)):
        return True
    # A direct PermissionError comes from a port, such as one below 1024. For directories, the cause is a StorageError.
    return isinstance(error.__cause__, PermissionError)
