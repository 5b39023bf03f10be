"""Runs the programs that enqueue, and the workers."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from benchmarks.tasks.libraries import PROGRAMS, Library, Variables


def output_of(program: str, variables: Variables, *arguments: object) -> str:
    command = [sys.executable, program, *map(str, arguments)]
    return subprocess.check_output(command, cwd=PROGRAMS, env=os.environ | variables, text=True)


class Worker:
    def __init__(self, name: str, process: subprocess.Popen[str]) -> None:
        self.pid = process.pid
        self._name = name
        self._lines = process.stdout

    def mark(self) -> float:
        """Waits for the next mark of the worker's tasks."""
        said = []
        for line in self._lines:
            if line.startswith("mark "):
                return float(line.split()[1])
            said.append(line)
        raise SystemExit(f"the worker of {self._name} has ended:\n{''.join(said)}")


@contextmanager
def worker_of(library: Library, variables: Variables, threads: int) -> Iterator[Worker]:
    command = [sys.executable, *library.worker(threads).split()]
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen(command, cwd=PROGRAMS, env=os.environ | variables, **output) as process:
        try:
            yield Worker(library.name, process)
        finally:
            process.send_signal(signal.SIGTERM)
            process.communicate()
