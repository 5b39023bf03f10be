"""What Linux knows about the processor time and the memory of other processes."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path


def cpu_s(pid: int) -> float:
    """The clock that Linux's `clock_getcpuclockid` names. /proc counts in steps of 10 ms, too coarse for a short run."""
    return time.clock_gettime(~pid << 3 | 2)


def compiler_s(pid: int) -> float:
    """The processor time of a JVM's just-in-time compilers; 0 for another program."""
    total_ns = 0
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            if "CompilerThre" in (thread / "comm").read_text():
                total_ns += int((thread / "schedstat").read_text().split()[0])
    return total_ns / 1e9


def stolen_s() -> float:
    """The time for which the host of a virtual machine has kept its cores waiting."""
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


def resident_mb(pid: int) -> float:
    """Resident memory, private and shared (VmRSS), in megabytes of 10^6 bytes."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) * 1024 / 1e6
    raise RuntimeError(f"no VmRSS in the status of process {pid}")
