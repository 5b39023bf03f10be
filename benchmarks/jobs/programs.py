"""The command of each client's worker, which is built on first use.

A worker takes the brokers' addresses and the name of its queue, which is also that of its group. It prints `ready` when
it has loaded its library, and begins to work after a line on its standard input. It prints `started NUMBER` and
`finished NUMBER` around each job, and then acknowledges the job. When its input ends, it finishes its job and leaves.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import Final

PIKA: Final = "1.5.2"
_WORKERS: Final = Path(__file__).parent / "workers"
_ROOT: Final = Path(__file__).parents[2]
_OUTPUT: Final = _ROOT / "build" / "benchmarks"
_JARS: Final = _ROOT / ".conformance" / "kafka-4.4"


def _python(program: str) -> list[str]:
    return [sys.executable, "-W", "ignore", str(_WORKERS / program)]


def _confluent() -> list[str]:
    if find_spec("confluent_kafka") is None:
        raise SystemExit("this worker needs confluent-kafka: make .venv/.installed-test")
    return _python("with_confluent.py")


def _franz_go() -> list[str]:
    if shutil.which("go") is None:
        raise SystemExit("this worker needs Go")
    program = _OUTPUT / "jobs-worker"
    # The module of the scenario `queues` pins the client's version.
    subprocess.run(["go", "build", "-o", program, _WORKERS / "worker.go"], cwd=_ROOT / "benchmarks/queues", check=True)
    return [str(program)]


def _java() -> list[str]:
    jars = [each for name in ("kafka-clients", "slf4j-api") for each in _JARS.glob(f"{name}-*.jar")]
    if not jars or shutil.which("javac") is None:
        raise SystemExit("this worker needs a JDK and Kafka's jars: make jars-kafka-4.4")
    classes = _OUTPUT / "jobs-classes"
    path = os.pathsep.join(map(str, [classes, *jars]))
    subprocess.run(["javac", "-proc:none", "-d", classes, "-cp", path, _WORKERS / "Worker.java"], check=True)
    # Dozens of virtual machines share the cores and the memory.
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx64m", "-cp", path, "Worker"]


CLIENTS: Final[dict[str, Callable[[], list[str]]]] = {
    "python": lambda: _python("with_raftkafka.py"),
    "confluent-kafka": _confluent,
    "franz-go": _franz_go,
    "java": _java,
}


@cache
def pika_directory() -> Path:
    """RabbitMQ's Python client. Nothing else needs it, so it stays outside the environment."""
    directory = _OUTPUT / f"pika-{PIKA}"
    if not (directory / "pika").exists():
        pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
        subprocess.run([*pip, "install", "--no-deps", "--target", directory, f"pika=={PIKA}"], check=True)
    return directory


def pika_worker() -> list[str]:
    return ["env", f"PYTHONPATH={pika_directory()}", *_python("with_pika.py")]
