"""What the Python workers share: their side of the contract in `programs.py`."""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from collections.abc import Callable


def wait_for_start() -> None:
    os.write(1, b"ready\n")
    if not sys.stdin.readline():
        os._exit(0)


def on_stop(callback: Callable[[], object]) -> None:
    """The callback runs in another thread."""
    threading.Thread(target=lambda: (sys.stdin.read(), callback()), daemon=True).start()


def work(value: bytes) -> None:
    number, duration_ms = map(int, value.split())
    os.write(1, b"started %d\n" % number)
    if duration_ms < 0:
        os.kill(os.getpid(), signal.SIGKILL)
    time.sleep(duration_ms / 1000)
    os.write(1, b"finished %d\n" % number)
