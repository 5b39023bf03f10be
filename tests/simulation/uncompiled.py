"""Runs a deliberate bug on the sources if it would miss its effect in compiled code.

Compiled code calls its own functions directly, and has its constants and classes in C. Replacing one of them fails, or
changes only what Python code sees.
"""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import traceback
from collections.abc import Callable
from contextlib import AbstractContextManager
from importlib import import_module
from typing import Any

from raftkafka.model.compiled.loader import obstacle
from raftkafka.model.compiled.sources import SOURCES
from tests.support.paths import ROOT

_WRAPPERS = [f"raftkafka.model.compiled.{path.stem}" for path in ROOT.glob("raftkafka/model/compiled/*.pxd")]
"""Compiled code has its own version of these modules."""


def needs_sources(bug: Callable[[], AbstractContextManager[Any]]) -> bool:
    """Whether this process runs compiled modules, and the bug changes one of them or cannot be applied."""
    if obstacle() is not None:
        return False
    before = _attributes()
    try:
        with bug():
            during = _attributes()
    except Exception:  # noqa: BLE001 - if the sources do not fit either, their run reports that
        return True
    return before.keys() != during.keys() or any(during[key] is not each for key, each in before.items())


def _attributes() -> dict[tuple[object, str], object]:
    modules = [import_module(name) for name in (*SOURCES, *_WRAPPERS)]
    classes = [
        each
        for module in modules
        for each in vars(module).values()
        if isinstance(each, type) and each.__module__ == module.__name__
    ]
    return {(owner, name): each for owner in (*modules, *classes) for name, each in vars(owner).items()}


def on_sources[T](function: Callable[..., T], *arguments: object) -> T:
    """Call a function of a module in a new process that runs the sources. Its exception is raised here."""
    command, environment = [sys.executable, "-m", __name__], os.environ | {"RAFTKAFKA_COMPILED": "0"}
    answer = subprocess.check_output(command, input=pickle.dumps((function, arguments)), cwd=ROOT, env=environment)
    result, error = pickle.loads(answer)
    if error is not None:
        raise error
    return result


def _serve() -> None:
    with os.fdopen(os.dup(1), "wb") as answer:
        os.dup2(2, 1)  # the function may print
        function, arguments = pickle.load(sys.stdin.buffer)
        try:
            pickle.dump((function(*arguments), None), answer)
        except Exception as error:  # noqa: BLE001
            error.add_note(traceback.format_exc())
            pickle.dump((None, error), answer)


if __name__ == "__main__":
    _serve()
