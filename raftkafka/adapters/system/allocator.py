"""Controls when the C library's allocator returns free memory to the kernel."""

from __future__ import annotations

import ctypes
from typing import Final

_LARGE_BUFFER_BYTES: Final = 5 << 20
"""cramjam allocates two buffers of 4 MiB for each lz4 frame that declares such blocks, however small the frame is."""


def keep_large_buffers() -> None:
    """glibc keeps twice as much free memory as the largest buffer that it has unmapped (mallopt(3)), so unmap one."""
    bytes(_LARGE_BUFFER_BYTES)


def release_free_memory() -> None:
    """By itself, glibc shrinks its heap only from the top. Other C libraries lack the call."""
    if (trim := getattr(ctypes.pythonapi, "malloc_trim", None)) is not None:
        trim(ctypes.c_size_t(0))
