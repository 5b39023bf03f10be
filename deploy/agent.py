"""The far end of a connection of `rk deploy --install`: as root, it receives files and runs commands.

The source arrives over the connection, and needs only Python 3.6, so that a host for Prometheus needs no newer one. Each
line in both directions is a JSON object. Invariants: one agent of a name runs on a machine, so two operators cannot restart
two nodes at once. The files that it has received are in memory, and gone when it ends. It ends when its connection does or
falls silent, but it lets a command finish that changes the machine.
"""

import base64
import contextlib
import fcntl
import json
import os
import queue
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

PREFIX = "\n#rk-deploy "
"""It tells our lines from what a login script prints, which may leave a line open."""
SILENCE_S = 60
POLL_S = 0.02

requests = queue.Queue()
is_alone = threading.Event()
sending = threading.Lock()
heard_at = time.monotonic()


def send(**message):
    with sending, contextlib.suppress(OSError):
        os.write(1, (PREFIX + json.dumps(message) + "\n").encode())


def listen():
    global heard_at  # noqa: PLW0603
    with contextlib.suppress(OSError, ValueError):
        for line in os.fdopen(os.dup(0), "rb"):
            heard_at = time.monotonic()
            requests.put(json.loads(line.decode()))
    is_alone.set()


def is_over():
    return is_alone.is_set() or time.monotonic() > heard_at + SILENCE_S


def take_lock(path):
    """An interrupted run may still be ending."""
    lock, deadline = os.open(path, os.O_RDWR | os.O_CREAT, 0o600), time.monotonic() + 1.5 * SILENCE_S
    for attempt in range(sys.maxsize):
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return
        if is_over() or time.monotonic() > deadline:
            sys.exit("another rk deploy is working on this host")
        if attempt == 50:
            send(out="waiting for another rk deploy to end")
        time.sleep(POLL_S)


def put(name, content, appends):
    path = Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab" if appends else "wb") as file:
        file.write(base64.b64decode(content))


def forward(stream, kind):
    for line in stream:
        send(**{kind: line.decode(errors="replace").rstrip("\n")})


def run(command, only_waits):
    pipe = subprocess.PIPE
    try:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, start_new_session=True)
    except OSError as error:
        send(err=str(error))
        return 127
    threads = [
        threading.Thread(target=forward, args=each) for each in ((process.stdout, "out"), (process.stderr, "err"))
    ]
    for thread in threads:
        thread.start()
    while process.poll() is None:
        if only_waits and is_over():
            process.kill()
        time.sleep(POLL_S)
    for thread in threads:
        thread.join()
    return process.returncode


def serve():
    while not is_over():
        try:
            request = requests.get(timeout=0.1)
        except queue.Empty:
            continue
        if "put" in request:
            put(**request["put"])
        elif "run" in request:
            send(code=run(**request["run"]))


def main(name):
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: is_alone.set())
    threading.Thread(target=listen, daemon=True).start()
    take_lock(f"/run/{name}.lock")
    directory = Path("/run", name)
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(mode=0o700)
    try:
        os.chdir(directory)
        send(code=0)
        serve()
    finally:
        shutil.rmtree(directory)


if __name__ == "__main__":
    main(sys.argv[1])
