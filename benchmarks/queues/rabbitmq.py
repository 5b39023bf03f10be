"""One node of RabbitMQ from Debian's package, with default settings, on loopback ports and in a temporary directory."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from benchmarks.comparison import Broker
from benchmarks.nodes import free_ports

SERVER: Final = Path("/usr/lib/rabbitmq/bin/rabbitmq-server")
"""The script on the PATH would switch to the user and the directories of the system's service."""
MISSING: Final = None if SERVER.exists() and shutil.which("epmd") else "needs RabbitMQ: apt install rabbitmq-server"
START_S: Final = 120


@contextmanager
def rabbitmq(directory: Path) -> Iterator[Broker]:
    port, distribution_port, epmd_port = free_ports(3)
    with tempfile.TemporaryDirectory(dir=directory) as name, ExitStack() as running:
        home = Path(name)
        (home / "plugins").write_text("[].")
        (home / "rabbitmq.conf").write_text(f"listeners.tcp.default = 127.0.0.1:{port}\n")
        environment = {
            **os.environ,
            "HOME": name,
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(epmd_port),
            "RABBITMQ_NODENAME": "benchmark@localhost",
            "RABBITMQ_DIST_PORT": str(distribution_port),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1}",
            "RABBITMQ_CONF_ENV_FILE": str(home / "absent"),
            "RABBITMQ_CONFIG_FILE": str(home / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(home / "plugins"),
            "RABBITMQ_MNESIA_BASE": str(home / "queues"),
            "RABBITMQ_LOG_BASE": name,
            # With this variable, the script replaces itself with Erlang's virtual machine, whose pid is then known.
            "RUNNING_UNDER_SYSTEMD": "true",
        }
        log = home / "output"
        # Erlang would start its port mapper as a daemon, which would outlive the benchmark.
        for command, opened in (("epmd", epmd_port), (SERVER, port)):
            with log.open("ab") as out:
                process = subprocess.Popen(
                    [command], env=environment, cwd=home, stdin=subprocess.DEVNULL, stdout=out, stderr=out
                )
            running.callback(process.wait)
            running.callback(process.kill)
            _wait_until_open(process, opened, log)
        yield Broker(f"127.0.0.1:{port}", process.pid)


def _wait_until_open(process: subprocess.Popen[bytes], port: int, log: Path) -> None:
    deadline = time.monotonic() + START_S
    while process.poll() is None and time.monotonic() < deadline:
        with suppress(OSError), socket.create_connection(("127.0.0.1", port), timeout=1):
            return
        time.sleep(0.1)
    raise RuntimeError(f"RabbitMQ has not started:\n{log.read_text(errors='replace')[-3_000:]}")
