"""What the Python programs that run the steps of README.md share. It runs on Python 3.8 and later."""

from __future__ import annotations

import os
import sys
import threading
import time

SERVERS, NAME = sys.argv[1:3]
START_MS, PATIENCE_S = map(int, sys.argv[3:5])
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
RETENTION = "retention.ms"


def step(name, body, *arguments, present=True):
    """Run one step in a thread, so that the program can go on if the client hangs."""
    said = [] if present else ["absent"]

    def run():
        try:
            said.append(f"saw {body(*arguments)}")
        except Exception as error:  # noqa: BLE001  # the test judges it
            said.append(f"failed {error!r}")

    if present:
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        thread.join(PATIENCE_S)
    print(name, *(said[0] if said else "failed timeout").splitlines(), flush=True)


def end():
    """Exit without waiting for the threads of a client that hangs."""
    os._exit(0)


def until(wanted, question):
    """Another node may not have applied a change yet."""
    while question() != wanted:
        time.sleep(0.02)
    return wanted


def words(each):
    return " ".join(one.decode() if isinstance(one, bytes) else str(one) for one in each)


def records():
    """The value, key, headers and timestamp of ten records."""
    return [(b"%d" % at * 40, b"k%d" % at, [("h", b"h%d" % at)], START_MS + at * 1_000) for at in range(10)]


def shown(offset, key, value, headers, timestamp):
    return f"{offset}:{key.decode()}:{value.decode()}:{dict(headers)['h'].decode()}:{timestamp}"
