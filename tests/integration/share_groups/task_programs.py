"""Runs the programs and the workers of tasks as processes."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import contextmanager

from tests.support.rk import script
from tests.support.waiting import PATIENCE_S, wait_until

TOPIC = "tasks.default"


def python(directory, *arguments, **variables):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")} | variables
    subprocess.run([sys.executable, *arguments], cwd=directory, env=environment, check=True, timeout=PATIENCE_S)


@contextmanager
def worker(directory, *arguments):
    """Yields a function that waits until the worker has printed a text, and returns all its output."""
    log = directory / "worker.log"

    def says(text):
        wait_until(lambda: text in log.read_text() or process.poll() is not None, text)
        said = log.read_text()
        assert text in said
        return said

    command = [*script("rk"), "worker", *arguments]
    with log.open("w") as output, subprocess.Popen(command, cwd=directory, stdout=output, stderr=output) as process:
        try:
            yield says
        finally:
            process.terminate()
    assert process.returncode == 0, log.read_text()
