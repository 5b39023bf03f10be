"""Stops a child process when its parent exits, even if the parent is killed with SIGKILL."""

from __future__ import annotations

import ctypes
import os
import signal
import threading
import time
from typing import Final

from raftkafka.model.errors import StartupError

_PR_SET_PDEATHSIG: Final = 1
_POLL_S: Final = 0.2


def stop_with_parent(parent: int) -> None:
    """Arrange for this process to receive SIGTERM when its parent exits.

    On Linux the kernel sends the signal (prctl(2), PR_SET_PDEATHSIG); elsewhere a thread watches the parent. The child
    calls this itself, because code between fork and exec is unsafe in a parent with threads.

    Raises:
        StartupError: the parent has already exited.
    """
    prctl = getattr(ctypes.CDLL(None), "prctl", None)
    if prctl is not None:
        prctl(_PR_SET_PDEATHSIG, signal.SIGTERM)
    if os.getppid() != parent:
        raise StartupError(f"process {parent}, which started this node, is gone")
    if prctl is None:
        threading.Thread(target=_watch, args=(parent,), name="parent", daemon=True).start()


def _watch(parent: int) -> None:
    while os.getppid() == parent:
        time.sleep(_POLL_S)
    os.kill(os.getpid(), signal.SIGTERM)
