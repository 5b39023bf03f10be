"""Asks classes of the JDK or of Kafka about many inputs, in one JVM.

A judge is a file `judges/NAME.java` with the method `public static List<String> judge(List<String> input)`.
"""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

from tests.support.apache_kafka import JARS, JAVA, MISSING, javac

needs_java: Final = [pytest.mark.skipif(MISSING is not None, reason=MISSING or ""), pytest.mark.timeout(600)]
"""The `pytestmark` of a module that asks a judge."""

_JUDGES: Final = Path(__file__).with_name("judges")
_LIGHT_JVM: Final = ("-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")


@dataclass(frozen=True)
class Thrown:
    """The judge threw an exception. `kind` is the simple name of its class."""

    kind: str
    message: str


def verdicts(
    judge: str, inputs: Iterable[Sequence[str]], *, jvm_options: Sequence[str] = ()
) -> list[list[str] | Thrown]:
    """The judge's answer to each input. Strings may hold any character; pass bytes as ISO 8859-1."""
    lines = [" ".join(["ask", *[_encoded(each) for each in fields]]) + "\n" for fields in inputs]
    with tempfile.TemporaryDirectory() as directory:
        javac([_JUDGES / f"{name}.java" for name in ("Judging", judge)], Path(directory), f"{JARS}/*")
        asked, answered = Path(directory, "inputs"), Path(directory, "answers")
        asked.write_text("".join(lines), encoding="ascii")
        java = (str(JAVA), *_LIGHT_JVM, f"-Djava.io.tmpdir={directory}", *jvm_options)
        _run(*java, "-cp", f"{directory}:{JARS}/*", "Judging", judge, str(asked), str(answered))
        answers = [_answer(line) for line in answered.read_text(encoding="ascii").splitlines()]
    assert len(answers) == len(lines)
    return answers


def _encoded(text: str) -> str:
    return text.encode("utf-16-be", "surrogatepass").hex()


def _answer(line: str) -> list[str] | Thrown:
    outcome, *encoded = line.split(" ")
    fields = [bytes.fromhex(each).decode("utf-16-be", "surrogatepass") for each in encoded]
    return Thrown(*fields) if outcome == "thrown" else fields


def _run(*command: str) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=500, check=False)
    assert done.returncode == 0, f"{command[0]} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
