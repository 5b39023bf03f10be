"""What a client is told when the disk of a replica fails. Pure.

Invariant: the message has no path of another replica, because the client may have no right to know that topic.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, FileError, StorageError

_OFFLINE: Final = "this replica is offline; the log of its broker has the cause"


def disk_refusal(error: StorageError | CorruptionError) -> ApiError:
    """The failure of a device takes all replicas of its directory offline, each with the error of the first."""
    is_own = isinstance(error, CorruptionError | FileError)
    return ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error) if is_own else _OFFLINE)
