"""Runs an input in this process, which has the sources, and in another one, which has the sanitized modules."""

from __future__ import annotations

import gc
import marshal
import signal
import subprocess
import sys
import traceback
from contextlib import suppress
from importlib import import_module
from itertools import count
from types import ModuleType
from typing import Final

from raftkafka.model.compiled.loader import obstacle
from tests.fuzz.compiled.inputs import plain

_HANG_S: Final = 60
"""The processor time of one input."""
_INPUTS_BETWEEN_COUNTS: Final = 4_096
_OBJECTS_MAX: Final = 20_000
_ESCAPED: Final = "unexpected exception"


def target_of(name: str) -> ModuleType:
    return import_module(f"tests.fuzz.compiled.targets.{name}")


def outcome(target: ModuleType, content: bytes) -> list[str]:
    """The results that the target yields for an input."""
    results = []
    signal.setitimer(signal.ITIMER_PROF, _HANG_S)
    try:
        results.extend(repr(plain(each)) for each in target.run(content))
    except Exception:  # noqa: BLE001
        results.append(f"{_ESCAPED}: {traceback.format_exc()}")
    signal.setitimer(signal.ITIMER_PROF, 0)
    return results


class Sides:
    def __init__(self, name: str, environment: dict[str, str]) -> None:
        assert obstacle() is not None
        self.target = target_of(name)
        command = [sys.executable, "-m", __name__, name]
        self._compiled = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        signal.signal(signal.SIGPROF, _interrupt)  # the same signal ends the other process

    def finding(self, content: bytes) -> str | None:
        """What is wrong with the results of an input. A sanitizer writes its own report to standard error."""
        try:
            self._compiled.stdin.write(marshal.dumps(content))
            self._compiled.stdin.flush()
            ours = outcome(self.target, content)
            theirs = marshal.load(self._compiled.stdout)
        except BrokenPipeError, EOFError:
            return f"the compiled side has ended with the code {self._compiled.wait()}"
        for source, compiled in zip([*ours, "the end"], [*theirs, "the end"], strict=False):
            if source != compiled or source.startswith(_ESCAPED):
                return f"uncompiled: {source}\ncompiled:   {compiled}"
        return None

    def close(self) -> None:
        self._compiled.kill()
        with suppress(BrokenPipeError), self._compiled:
            pass


def _interrupt(*_: object) -> None:
    raise TimeoutError("the input hangs")


def _serve(name: str) -> None:
    assert obstacle() is None, obstacle()
    target = target_of(name)
    gc.freeze()
    for number in count(1):
        results = outcome(target, marshal.load(sys.stdin.buffer))
        if number % _INPUTS_BETWEEN_COUNTS == 0:
            gc.collect()
            assert len(gc.get_objects()) < _OBJECTS_MAX, "objects leak"
        sys.stdout.buffer.write(marshal.dumps(results))
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    with suppress(EOFError):
        _serve(sys.argv[1])
