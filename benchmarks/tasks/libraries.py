"""The libraries that are compared, with their servers and the commands of their workers."""

from __future__ import annotations

import asyncio
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import cache, partial
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks import nodes
from tests.support.nodes.ports import HOST, free_port

PEERS: Final = ("celery==5.7.0", "dramatiq==2.2.1", "redis==8.2.1")
PROGRAMS: Final = Path(__file__).parent / "programs"
MISSING: Final = None if shutil.which("redis-server") else "needs Debian's package redis-server"
_START_S: Final = 30

Variables = dict[str, str]


class Library(NamedTuple):
    """`server` yields the variables of its clients. `worker` gives the arguments of Python for a number of threads."""

    name: str
    program: str
    server: Callable[[], AbstractContextManager[Variables]]
    worker: Callable[[int], str]
    is_synced: bool


@contextmanager
def _node() -> Iterator[Variables]:
    with nodes.cluster(1) as started:
        asyncio.run(nodes.all_ready(started))
        yield {"RK_BOOTSTRAP_SERVER": nodes.bootstrap(started), "RK_PROFILE": "", "RK_COMMAND_CONFIG": ""}


@contextmanager
def _redis(*options: str) -> Iterator[Variables]:
    peers, port = _peers_directory(), free_port()
    with tempfile.TemporaryDirectory(prefix="raftkafka-bench-") as directory:
        command = ["redis-server", "--bind", HOST, "--port", str(port), "--dir", directory, *options]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as server:
            try:
                _wait_for(port)
                yield {"REDIS_URL": f"redis://{HOST}:{port}", "PYTHONPATH": str(peers), "C_FORCE_ROOT": "1"}
            finally:
                server.kill()


def _wait_for(port: int) -> None:
    deadline = time.monotonic() + _START_S
    while time.monotonic() < deadline:
        with socket.socket() as probe:
            if not probe.connect_ex((HOST, port)):
                return
        time.sleep(0.05)
    raise SystemExit("Redis has not started")


@cache
def _peers_directory() -> Path:
    """Nothing else needs these packages, so they stay outside the environment."""
    directory = Path(__file__).parents[2] / "build" / "benchmarks" / "-".join(PEERS).replace("==", "-")
    if not (directory / "dramatiq").exists():
        pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
        subprocess.run([*pip, "install", "--target", directory, *PEERS], check=True)
    return directory


def _celery(threads: int) -> str:
    pool = "--pool solo" if threads == 1 else f"--pool threads --concurrency {threads}"
    return f"-m celery --quiet --app with_celery worker {pool} --without-mingle --without-gossip"


def _dramatiq(threads: int) -> str:
    return f"-m dramatiq with_dramatiq --processes 1 --threads {threads}"


def _raftkafka(threads: int) -> str:
    return f"-m raftkafka.cli.main worker with_raftkafka --concurrency {threads}"


_synced_redis: Final = partial(_redis, "--appendonly", "yes", "--appendfsync", "always")
LIBRARIES: Final = (
    Library("raftkafka", "with_raftkafka.py", _node, _raftkafka, is_synced=True),
    Library("Dramatiq", "with_dramatiq.py", _redis, _dramatiq, is_synced=False),
    Library("Dramatiq", "with_dramatiq.py", _synced_redis, _dramatiq, is_synced=True),
    Library("Celery", "with_celery.py", _redis, _celery, is_synced=False),
    Library("Celery", "with_celery.py", _synced_redis, _celery, is_synced=True),
)
