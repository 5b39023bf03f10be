"""Decides whether this interpreter can use the compiled modules. Layer 0.

The modules fill tuples and objects field by field, so they depend on the object layout of CPython 3.11 to 3.15, and they
rely on the GIL. Other interpreters use the Python implementations. `setup.py` runs this file to decide what to build.
"""

from __future__ import annotations

import sys


def suits_compiled() -> bool:
    """Whether the compiled modules support this interpreter."""
    is_free_threaded = "t" in getattr(sys, "abiflags", "") or not getattr(sys, "_is_gil_enabled", lambda: True)()
    return sys.implementation.name == "cpython" and (3, 11) <= sys.version_info[:2] < (3, 16) and not is_free_threaded


def require_suitable() -> None:
    """
    Raises:
        ImportError: the compiled modules are not for this interpreter.
    """
    if not suits_compiled():
        raise ImportError("the compiled modules need CPython 3.11 to 3.15 with the GIL")
