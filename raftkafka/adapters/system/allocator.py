"""Returns the free memory of the C library's allocator to the kernel. Layer 4."""

from __future__ import annotations

import ctypes


def release_free_memory() -> None:
    """By itself, glibc shrinks its heap only from the top. Other C libraries lack the call."""
    if (trim := getattr(ctypes.pythonapi, "malloc_trim", None)) is not None:
        trim(ctypes.c_size_t(0))
