"""The system calls that make a file durable. Layer 4.

macOS has no `fdatasync`, and its `fsync` leaves the data in the drive's cache; only `F_FULLFSYNC` flushes that cache.
Invariant: a failed sync is never retried. `fsync` replaces `F_FULLFSYNC` only on a file system that does not support it.
"""

from __future__ import annotations

import errno
import fcntl
import os
from typing import Final

_FULL_SYNC: Final[int | None] = getattr(fcntl, "F_FULLFSYNC", None)
_HAS_DATA_SYNC: Final = _FULL_SYNC is None and hasattr(os, "fdatasync")
_UNSUPPORTED: Final = frozenset({errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL})


def sync_content(descriptor: int) -> None:
    """Make the content and the size of a file durable. Raises OSError."""
    if _HAS_DATA_SYNC:
        os.fdatasync(descriptor)
    else:
        sync_fully(descriptor)


def sync_fully(descriptor: int) -> None:
    """Make a file or directory durable, including its metadata. Raises OSError."""
    if _FULL_SYNC is not None:
        try:
            fcntl.fcntl(descriptor, _FULL_SYNC)
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
        else:
            return
    os.fsync(descriptor)
