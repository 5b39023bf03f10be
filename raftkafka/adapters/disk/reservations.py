"""Reserves disk space ahead of a file's end. Python's `posix_fallocate` would change the file's size."""

from __future__ import annotations

import ctypes
import errno
from typing import Final

_FALLOC_FL_KEEP_SIZE: Final = 1
_RELIABLE: Final = {0xEF53: "ext4", 0x58465342: "XFS", 0x01021994: "tmpfs"}
"""By `f_type`. ZFS only checks for space, and btrfs needs new space to complete a block."""
_StatFs: Final = ctypes.c_long * 32
"""Larger than any `struct statfs`, which begins with `f_type`."""

_libc: Final = ctypes.CDLL(None, use_errno=True)
_IS_SUPPORTED: Final = hasattr(_libc, "fallocate")
if _IS_SUPPORTED:
    _libc.fallocate.argtypes = (ctypes.c_int, ctypes.c_int, ctypes.c_int64, ctypes.c_int64)


def reserve(descriptor: int, position: int, size: int) -> int:
    """Returns 0 or an errno."""
    if not _IS_SUPPORTED:
        return errno.ENOTSUP
    return ctypes.get_errno() if _libc.fallocate(descriptor, _FALLOC_FL_KEEP_SIZE, position, size) else 0


def are_kept(descriptor: int) -> bool:
    """Whether the file's system is known to keep its reservations when the disk or a quota is full."""
    status = _StatFs()
    return _IS_SUPPORTED and _libc.fstatfs(descriptor, status) == 0 and status[0] in _RELIABLE
