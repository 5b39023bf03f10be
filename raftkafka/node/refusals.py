"""Decides whether a failed start can succeed later with the same settings.

A port or directory can become free, a disk can be mounted and an address can be assigned, so systemd may
retry. A directory that belongs to another broker or cluster is a permanent error.
"""

from __future__ import annotations

from raftkafka.model.errors import ConfigurationError, RaftKafkaError, StartupError, UnfitSettingsError


def blames_settings(error: RaftKafkaError) -> bool:
    """True if the settings, or the files that they name, must be edited."""
    if isinstance(error, ConfigurationError | UnfitSettingsError):
        return True
    # A direct PermissionError comes from a port, such as one below 1024. For directories, the cause is a StorageError.
    return isinstance(error, StartupError) and isinstance(error.__cause__, PermissionError)
