"""Kafka's jars, and the Java programs that are compiled and run with them."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from tests.support.paths import ROOT

VERSION: Final = "4.4"
"""The version of Apache Kafka that raftkafka is compared with."""


def jars_of(version: str) -> Path:
    return ROOT / ".conformance" / f"kafka-{version}"


JARS: Final = jars_of(VERSION)
JAVA_RELEASE: Final = 25
JAVA: Final = shutil.which("java")
COMPILER: Final = shutil.which("javac")
MISSING: Final = (
    None if JARS.is_dir() and JAVA and COMPILER else f"needs Kafka's jars (make conformance) and JDK {JAVA_RELEASE}"
)
QUICK_START: Final = ("-Xmx320m", "-Xss512k", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData")
"""Options for a JVM that starts quickly and stays small, but never gets fast."""


def javac(sources: Iterable[Path], classes: Path, class_path: str, *, release: int = JAVA_RELEASE) -> None:
    """Compile into the directory `classes`, for this release of Java."""
    options = ("-nowarn", "-proc:none", "--release", str(release), *(f"-J{each}" for each in QUICK_START))
    _run(COMPILER or "javac", *options, "-cp", class_path, "-d", str(classes), *map(str, sources))


def compiled(program: Path, directory: Path, *, more_jars: Sequence[Path] = ()) -> Path:
    """Compile a program, and return the directory with its classes. `more_jars` are directories."""
    classes = directory / "classes"
    javac([program], classes, _class_path(more_jars))
    return classes


def run(
    main: str,
    *arguments: object,
    classes: Path = JARS,
    java_options: Sequence[str] = (),
    more_jars: Sequence[Path] = (),
) -> str:
    """Run a class to its end, and return its output."""
    return _run(
        str(JAVA), "-Xmx256m", *java_options, "-cp", f"{classes}:{_class_path(more_jars)}", main, *map(str, arguments)
    )


def _class_path(more_jars: Sequence[Path]) -> str:
    return ":".join(f"{each}/*" for each in (JARS, *more_jars))


def _run(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert done.returncode == 0, f"{command[0]} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout
