"""Chooses, once for the process, between the compiled modules and their sources.

Invariant: a process runs all modules compiled or none, because a compiled module reaches into the objects of the others.
"""

import os
import sys
from functools import cache
from importlib import import_module
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec
from importlib.util import spec_from_file_location

from raftkafka.compiled.sources import RUNTIME, SOURCES

_ROOT = os.path.dirname(os.path.dirname(os.path.dirname(__file__)))
_NOT_BUILT = "not built; install a C compiler and Python's headers, then repeat pip install with --force-reinstall --no-cache-dir"


def choose() -> None:
    """Python prefers a compiled module to the source beside it, so only the other choice needs a finder."""
    if obstacle() is not None:
        sys.meta_path.insert(0, _SourceFinder())


@cache
def obstacle() -> str | None:
    """Why this process runs the sources, and what helps. None if it runs the compiled modules."""
    if os.environ.get("RAFTKAFKA_COMPILED") == "0":
        return "RAFTKAFKA_COMPILED is 0; unset it"
    try:
        built_at = {name: os.stat(_path(name, EXTENSION_SUFFIXES[0])).st_mtime for name in SOURCES}
        import_module(RUNTIME)
    except FileNotFoundError, ModuleNotFoundError:
        return _NOT_BUILT
    except ImportError as error:
        return f"{error}; reinstall raftkafka on this machine"
    # Only in a checkout: an installer gives its files arbitrary times.
    if os.path.exists(os.path.join(_ROOT, "setup.py")):
        for name, time in built_at.items():
            if any(os.stat(_path(name, suffix)).st_mtime > time for suffix in (".py", ".pxd")):
                return f"{name} has changed since it was compiled; run make install"
    return None


def _path(module: str, suffix: str) -> str:
    return os.path.join(_ROOT, *module.split(".")) + suffix


class _SourceFinder:
    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return spec_from_file_location(name, _path(name, ".py")) if name in SOURCES else None
