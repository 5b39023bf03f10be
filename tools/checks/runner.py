"""Runs parts side by side, each with its own log. A failure stops only its own part."""

from __future__ import annotations

import os
import signal
import subprocess
import threading
import time
from collections.abc import Generator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TextIO

from tools.checks.part import ROOT, Part

GRACE_S = 20
"""The time that an interrupted command gets to stop its nodes."""


@dataclass(frozen=True)
class Outcome:
    name: str
    has_passed: bool
    seconds: float
    processor_s: float
    """Of its commands, and of the processes that they have waited for."""


class Runner:
    """Runs `jobs` parts at a time, and as many patient ones beside them. A part may take `limit_s`."""

    def __init__(
        self, *, logs: Path, environment: Mapping[str, str], jobs: int, limit_s: float, root: Path = ROOT
    ) -> None:
        self._logs, self._environment, self._jobs, self._limit_s, self._root = logs, environment, jobs, limit_s, root
        self._stopping = threading.Event()
        self._making = threading.Lock()  # the targets share .venv and Maven's repository
        self._made: set[str] = set()
        self._spent = threading.local()  # each running part has a thread

    def log_of(self, name: str) -> Path:
        return self._logs / f"{name}.log"

    def run(self, parts: Sequence[Part]) -> Generator[Outcome]:
        """Start the parts in their order, and yield each as it ends. Closing the iterator stops the rest."""
        self._logs.mkdir(parents=True, exist_ok=True)
        with ThreadPoolExecutor(self._jobs) as timely, ThreadPoolExecutor(self._jobs) as patient:
            futures = [(patient if part.is_patient else timely).submit(self._run_part, part) for part in parts]
            try:
                for future in as_completed(futures):
                    yield future.result()
            finally:
                for future in futures:
                    future.cancel()
                self._stopping.set()

    def _run_part(self, part: Part) -> Outcome:
        began = time.monotonic()
        deadline, self._spent.processor_s = began + self._limit_s, 0.0
        with self.log_of(part.name).open("w", buffering=1) as log:
            has_passed = all(self._make(target, log, deadline) for target in part.needs.split()) and all(
                self._call(command, log, deadline, niceness=19 if part.is_patient else 0) for command in part.commands
            )
        return Outcome(part.name, has_passed, time.monotonic() - began, self._spent.processor_s)

    def _make(self, target: str, log: TextIO, deadline: float) -> bool:
        if target not in self._made:
            with self._making:
                if target not in self._made and self._call(f"make {target}", log, deadline):
                    self._made.add(target)
        return target in self._made

    def _call(self, command: str, log: TextIO, deadline: float, *, niceness: int = 0) -> bool:
        print(f"$ {command}", file=log)
        process = subprocess.Popen(
            ["nice", "-n", str(niceness), "bash", "-euo", "pipefail", "-c", command],
            cwd=self._root,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            process_group=0,
        )
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            if self._stopping.wait(0.05) or time.monotonic() > deadline:
                _end(process)
                print("interrupted" if self._stopping.is_set() else f"not done after {self._limit_s:g} s", file=log)
                return False
        _, status, usage = ended
        process.returncode = os.waitstatus_to_exitcode(status)
        self._spent.processor_s += usage.ru_utime + usage.ru_stime
        if process.returncode:
            print(f"exit code {process.returncode}: {command}", file=log)
        return process.returncode == 0


def _end(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGINT)
        process.wait(GRACE_S)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
