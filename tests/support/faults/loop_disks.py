"""A node's own file system on a loop device, which can simulate a power loss that drops unsynced writes.

FS_IOC_SHUTDOWN shuts the file system down without writing its journal or dirty pages; the next mount replays the
journal, as after a real power loss. While it is shut down, every write and sync fails.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import struct
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Final

from tests.support.waiting import PATIENCE_S, wait_until

FS_IOC_SHUTDOWN: Final = (2 << 30) | (4 << 16) | (ord("X") << 8) | 125
"""`_IOR('X', 125, __u32)` of linux/fs.h."""
WRITE_NOTHING: Final = 2
"""FS_SHUTDOWN_FLAGS_NOLOGFLUSH: flush neither data nor journal."""
FILE_SYSTEMS: Final = {"ext4": "-F", "xfs": "-f"}
"""Each with the option that lets its mkfs write to a plain file."""


class LoopDisk:
    """A file system in an image file, mounted at `mount_point`. xfs needs at least 300 MiB."""

    def __init__(self, directory: Path, name: str, *, size_mib: int = 96, file_system: str = "ext4") -> None:
        self.image = directory / f"{name}.img"
        self.mount_point = directory / name
        self.mount_point.mkdir(parents=True, exist_ok=True)
        with self.image.open("wb") as image:
            image.truncate(size_mib << 20)
        _run(f"mkfs.{file_system}", "-q", FILE_SYSTEMS[file_system], str(self.image))
        self._mounted = False
        self.mount()
        self.size_bytes = shutil.disk_usage(self.mount_point).total

    def mount(self) -> None:
        if not self._mounted:
            # Another process may be claiming the same loop device.
            _until_done("mount", "-o", "loop", str(self.image), str(self.mount_point))
            self._mounted = True

    def fill(self) -> Path:
        """Take all free space with a file, and return that."""
        filler = self.mount_point / "filler"
        with suppress(OSError), filler.open("ab") as file:
            # ext4 keeps what it could allocate of a request that fails.
            os.posix_fallocate(file.fileno(), 0, self.size_bytes)
        return filler

    def cut_power(self) -> None:
        """From now on every write fails, and what was not synced before is lost."""
        directory = os.open(self.mount_point, os.O_RDONLY)
        try:
            fcntl.ioctl(directory, FS_IOC_SHUTDOWN, struct.pack("I", WRITE_NOTHING))
        finally:
            os.close(directory)

    def unmount(self) -> None:
        """Unmount and wait for the loop device to detach. No process may have a file open on the file system.

        The file system lives until its last mount is gone, and a mount namespace created meanwhile holds its own mount.
        Mounting again before then would return the same file system, which is permanently shut down.
        """
        if self._mounted:
            _until_done("umount", str(self.mount_point))
            self._mounted = False
            self.mount_point.rmdir()  # Linux then detaches its mounts in all other namespaces
            self.mount_point.mkdir()
            wait_until(lambda: not self._is_attached(), f"{self.image} has no loop device any more")

    def _is_attached(self) -> bool:
        image = str(self.image.resolve())
        for path in Path("/sys/block").glob("loop*/loop/backing_file"):
            try:
                if path.read_text().strip() == image:
                    return True
            except OSError:
                continue  # detached during the scan
        return False

    def close(self) -> None:
        if self._mounted:
            subprocess.run(["umount", "--lazy", str(self.mount_point)], check=False, capture_output=True)
            self._mounted = False
        self.image.unlink(missing_ok=True)


def why_no_disks(directory: Path, file_system: str = "ext4") -> str | None:
    """Try to create a disk; return why this machine cannot, or None if it can."""
    if os.geteuid() != 0:
        return "mounting file systems needs root"
    for program in (f"mkfs.{file_system}", "mount", "umount"):
        if shutil.which(program) is None:
            return f"{program} is missing"
    try:
        disk = LoopDisk(directory, "probe", size_mib=300 if file_system == "xfs" else 16, file_system=file_system)
    except (OSError, subprocess.CalledProcessError, AssertionError) as error:
        return f"no file system can be mounted on a loop device here: {error}"
    try:
        disk.cut_power()
    except OSError as error:
        return f"this kernel cannot shut a file system down: {error}"
    finally:
        disk.close()
    return None


def _run(*command: str) -> None:
    subprocess.run(command, check=True, capture_output=True, timeout=PATIENCE_S)


def _until_done(*command: str) -> None:
    said = ""

    def works() -> bool:
        nonlocal said
        done = subprocess.run(command, check=False, capture_output=True, timeout=PATIENCE_S)
        said = done.stderr.decode(errors="replace").strip()
        return done.returncode == 0

    wait_until(works, lambda: f"{' '.join(command)}: {said}")
