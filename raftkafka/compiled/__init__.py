"""Layer 0: all compiled code, its loader and its switch. Every module is optional and has a twin in Python.

A module is a file `FOLDER/_NAME.c` with a stub `FOLDER/_NAME.pyi`. Its user asks `load` before importing it.
`setup.py` runs this file to decide what to build, so it imports nothing from the package. See docs/internals/compiled-code.md.
"""

from __future__ import annotations

import os
import sys
from contextvars import ContextVar
from importlib import import_module
from typing import Final

_IS_ON: Final = os.environ.get("RAFTKAFKA_COMPILED") != "0"
"""The switch. If it is off, the process loads no compiled module."""
COMPILED: Final = ContextVar("compiled", default=True)
"""The switch within one process: whether new objects use the loaded modules. Tests turn it off to run the twins too."""
LINUX_ONLY: Final = "# Linux only"
"""A stub begins with this comment if its module needs system calls that others lack."""


def suits_interpreter() -> bool:
    """The modules fill tuples and objects field by field, so they depend on CPython's object layout, and on the GIL."""
    return sys.implementation.name == "cpython" and sys.version_info[:2] == (3, 15) and "t" not in sys.abiflags


def modules(platform: str = sys.platform) -> list[str]:
    """The names of the modules that exist for a platform, such as `records._codec`, whether or not they were built."""
    from pathlib import Path

    return [
        f"{stub.parent.name}.{stub.stem}"
        for stub in sorted(Path(__file__).parent.glob("*/_*.pyi"))
        if platform == "linux" or not stub.read_text("utf-8").startswith(LINUX_ONLY)
    ]


def load(name: str) -> bool:
    """Load a module. If the result is false, the caller uses the twin."""
    return obstacle(name) is None


def obstacle(name: str) -> str | None:
    """Load a module, or say why that fails and what helps."""
    if not _IS_ON:
        return "RAFTKAFKA_COMPILED is 0; unset it"
    if not suits_interpreter():
        return "this interpreter is not supported; install CPython 3.15 with the GIL"
    try:
        import_module(f"raftkafka.compiled.{name}")
    except ModuleNotFoundError:
        return (
            "not built; install a C compiler and Python's headers, "
            "then repeat pip install with --force-reinstall --no-cache-dir"
        )
    except ImportError as error:
        # Only the dynamic linker's errors have a path. A module that refuses to load names the remedy itself.
        return f"{error}; reinstall raftkafka on this machine" if error.path else str(error)
    return None
