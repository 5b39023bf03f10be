"""Names a directory of this machine in a way that no copy of it shares.

Host names and addresses would not do: a container gets new ones on an ordinary day, and a cloned machine keeps them.
"""

from __future__ import annotations

import socket
from pathlib import Path
from typing import Final

BOOT_ID: Final = Path("/proc/sys/kernel/random/boot_id")
"""Linux draws it at each boot. All containers of a machine see the same."""


def place_of(directory: Path) -> str:
    """The boot of the machine, and the directory's device and inode. Raises OSError."""
    status = directory.stat()
    try:
        machine = BOOT_ID.read_text(encoding="ascii").strip()
    except OSError:
        machine = socket.gethostname()  # Other systems have no such file.
    return f"{machine} {status.st_dev} {status.st_ino}"
