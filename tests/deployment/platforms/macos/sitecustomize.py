"""Removes from Python on Linux what macOS lacks. Python imports this at startup if the directory is on PYTHONPATH.

`sys.platform` still reports Linux, because libraries with compiled code need the real platform.
"""

import ctypes
import errno
import fcntl
import mmap
import os
import re
import resource
import select
import selectors
import signal
import socket
import sys
import time

MISSING = {
    os: r"fdatasync|posix_fadvise|POSIX_FADV_.*|posix_fallocate|RWF_.*|eventfd.*|EFD_.*|memfd_create|MFD_.*|timerfd_.*"
    r"|O_(PATH|DIRECT|TMPFILE|NOATIME)|sched_[gs]et(affinity|param|scheduler)|pipe2|pidfd_open|splice|copy_file_range"
    r"|getrandom|.*xattr|[gs]etres[ug]id|unshare|setns|waitid",
    fcntl: r"F_(ADD|GET)_SEALS|F_SEAL_.*|F_[GS]ETPIPE_SZ",
    mmap: r"MAP_POPULATE|MADV_(HUGEPAGE|DONTFORK|DONTDUMP)",
    resource: r"prlimit|RUSAGE_THREAD",
    select: r"epoll|EPOLL.*|poll|POLL.*",
    signal: r"sigwaitinfo|sigtimedwait|pidfd_send_signal|SIGRTM..|SIGPWR",
    socket: r"SOCK_(CLOEXEC|NONBLOCK)|TCP_(CORK|QUICKACK|KEEPIDLE|USER_TIMEOUT|DEFER_ACCEPT|INFO)|MSG_(MORE|NOSIGNAL)"
    r"|SO_(PEERCRED|PASSCRED)",
    time: r"CLOCK_(BOOTTIME|TAI)",
}
MISSING_IN_LIBC = {"prctl", "fallocate", "eventfd", "sync_file_range", "malloc_trim"}
F_FULLFSYNC = 51
FILES_SOFT, FILES_MAX = 256, 10_240

linux_fcntl, linux_getrlimit, linux_setrlimit = fcntl.fcntl, resource.getrlimit, resource.setrlimit


class Library(ctypes.CDLL):
    def __getitem__(self, name):
        if name in MISSING_IN_LIBC:
            raise AttributeError(f"symbol not found: {name}")
        return super().__getitem__(name)


def control(descriptor, command, *arguments):
    return os.fsync(descriptor) if command == F_FULLFSYNC else linux_fcntl(descriptor, command, *arguments)


def getrlimit(kind):
    soft, hard = linux_getrlimit(kind)
    return soft, resource.RLIM_INFINITY if kind == resource.RLIMIT_NOFILE else hard


def setrlimit(kind, limits):
    if kind == resource.RLIMIT_NOFILE:
        if not 0 <= limits[0] <= FILES_MAX:
            raise ValueError("current limit exceeds maximum limit")
        limits = (limits[0], linux_getrlimit(kind)[1])
    linux_setrlimit(kind, limits)


def hide_proc(event, arguments):
    if event in {"open", "os.listdir", "os.scandir"} and isinstance(arguments[0], str | bytes | os.PathLike):
        path = os.fsdecode(arguments[0])
        if re.match(r"/(proc|sys|dev/shm)(/|$)", path):
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)


for module, pattern in MISSING.items():
    for name in filter(re.compile(pattern).fullmatch, dir(module)):
        delattr(module, name)
os.process_cpu_count = os.cpu_count  # as `os` defines it without sched_getaffinity
selectors.DefaultSelector = selectors.PollSelector  # stands in for kqueue
ctypes.CDLL = Library
fcntl.F_FULLFSYNC, fcntl.fcntl = F_FULLFSYNC, control
resource.getrlimit, resource.setrlimit = getrlimit, setrlimit
setrlimit(resource.RLIMIT_NOFILE, (FILES_SOFT, None))
sys.addaudithook(hide_proc)
