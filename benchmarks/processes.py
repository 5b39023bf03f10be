"""The processor time, memory and priorities of other processes, on Linux."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

_NICE_MIN: Final = -20
_NICE_GAP: Final = 15


def cpu_s(pid: int) -> float:
    """The clock that Linux's `clock_getcpuclockid` names. /proc counts in steps of 10 ms, too coarse for a short run."""
    return time.clock_gettime(~pid << 3 | 2)


def compiler_s(pid: int) -> float:
    """The processor time of a JVM's just-in-time compilers; 0 for another program."""
    total_ns = 0
    for thread, is_compiler in _threads(pid):
        with suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            total_ns += int((thread / "schedstat").read_text().split()[0]) if is_compiler else 0
    return total_ns / 1e9


@contextmanager
def compilers_first(pids: Sequence[int]) -> Iterator[None]:
    """Let the compilers of these JVMs run before their other threads, if this process may raise priorities.

    Under full load, a compiler otherwise gets a third of a core, and the warm-up takes three times as long.
    """
    usual = os.getpriority(os.PRIO_PROCESS, 0)
    highest = max(_NICE_MIN, usual - _NICE_GAP)
    with suppress(PermissionError):
        _set_nice(pids, compilers=highest, others=highest + _NICE_GAP)
    try:
        yield
    finally:
        _set_nice(pids, compilers=usual, others=usual)


def _set_nice(pids: Sequence[int], *, compilers: int, others: int) -> None:
    for pid in pids:
        for thread, is_compiler in _threads(pid):
            with suppress(ProcessLookupError):
                os.setpriority(os.PRIO_PROCESS, int(thread.name), compilers if is_compiler else others)


def _threads(pid: int) -> list[tuple[Path, bool]]:
    """Each thread's directory, and whether the thread is a JVM's compiler."""
    found = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            found.append((thread, "CompilerThre" in (thread / "comm").read_text()))
    return found


def stolen_s() -> float:
    """The time for which the host of a virtual machine has kept its cores waiting."""
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


def resident_mb(pid: int) -> float:
    """Resident memory, private and shared (VmRSS), in megabytes of 10^6 bytes."""
    return _status_mb(pid, "VmRSS")


def peak_resident_mb(pid: int) -> float:
    """The most resident memory since the start of the process, or since `reset_peak`."""
    return _status_mb(pid, "VmHWM")


def reset_peak(pid: int) -> None:
    Path(f"/proc/{pid}/clear_refs").write_text("5")


def _status_mb(pid: int, name: str) -> float:
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(f"{name}:"):
            return int(line.split()[1]) * 1024 / 1e6
    raise RuntimeError(f"no {name} in the status of process {pid}")
