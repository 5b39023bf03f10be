"""Pre-faults memory for the page cache before a measurement.

A virtual machine gets each page from the host on first use, and the host may reclaim free pages. Writing a new file
then measures the host's page faults (ten times slower than the copy on some machines), whichever program writes. So the
pages that a run needs are touched first, and dirty pages of other programs are flushed to disk.
"""

from __future__ import annotations

import os
from pathlib import Path

_CHUNK = bytes(1 << 20)


def prepare(directory: Path, size_bytes: int) -> None:
    """Leave at least `size_bytes` of memory free, recently touched, and with no pending write-back."""
    path = directory / "pages"
    descriptor = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600)
    try:
        for _ in range(-(-size_bytes // len(_CHUNK))):
            os.write(descriptor, _CHUNK)
    finally:
        os.close(descriptor)
        path.unlink()
    os.sync()
