"""Checks an installed wheel: the compiled modules load, the console has its files, and records survive a killed node."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import raftkafka
from raftkafka.console.static_files import StaticFiles
from raftkafka.model.compiled.loader import obstacle
from raftkafka.testing import BlockingCluster


def main() -> None:
    assert Path(raftkafka.__file__).is_relative_to(sys.prefix), f"{raftkafka.__file__} is not the installed package"
    assert obstacle() is None, obstacle()
    StaticFiles()
    lines = b"".join([b"record %d\n" % number for number in range(1_000)])
    with BlockingCluster(processes=True, topics={"smoke": 1}) as cluster:
        _rk(cluster, "produce", "smoke", stdin=lines)
        cluster.kill(1)
        cluster.restart(1)
        assert _rk(cluster, "consume", "smoke", "--from-beginning", "--until-end") == lines


def _rk(cluster: BlockingCluster, *arguments: str, stdin: bytes = b"") -> bytes:
    command = [Path(sys.executable).with_name("rk"), *arguments, "--bootstrap-server", cluster.bootstrap]
    return subprocess.check_output(command, input=stdin, timeout=120)


if __name__ == "__main__":
    main()
