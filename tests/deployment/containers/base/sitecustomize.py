"""Gives the stand-in's Python `os.memfd_create`, which Python's own image has and conda-forge's build lacks.

A node with a read-only root file system has no other place for temporary files.
"""

import os


def memfd_create(name: str, flags: int = 1) -> int:
    import ctypes

    descriptor = ctypes.CDLL(None, use_errno=True).memfd_create(os.fsencode(name), flags)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


if not hasattr(os, "memfd_create"):
    os.memfd_create, os.MFD_CLOEXEC, os.MFD_ALLOW_SEALING = memfd_create, 1, 2
