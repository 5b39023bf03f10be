"""Compiles the Java programs of this folder against the jars that `make conformance` fetches."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import pytest

from tests.support.apache_kafka import COMPILER, JARS, JAVA, javac

_HERE: Final = Path(__file__).parent
_CHEAP: Final = ("-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
_LOGGING: Final = (
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
    "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
)


def java(module: str, source: str, classes: Path) -> list[str]:
    """Compile `source` into `classes` with the jars of a module of `pom.xml`, or skip the test if a part is missing.

    Return the start of a command that has both on its class path. The caller adds the main class.
    """
    jars = JARS.parent / "programs" / module
    if not (jars.is_dir() and JAVA and COMPILER):
        pytest.skip(f"needs the jars of {module} (make conformance) and a JDK")
    javac([_HERE / source], classes, f"{jars}/*")
    return [JAVA, *_CHEAP, *_LOGGING, f"-Djava.io.tmpdir={classes.parent}", "-cp", f"{classes}:{jars}/*"]
