"""Chooses, once for the process, between the compiled modules and their sources.

Invariants: a process runs all modules compiled or none, because a compiled module reaches into the objects of the
others. And it runs them only if they were compiled from the sources beside them.
"""

import os
import sys
from functools import cache
from importlib import import_module
from importlib.machinery import EXTENSION_SUFFIXES, ExtensionFileLoader, ModuleSpec, PathFinder
from importlib.util import spec_from_file_location

from raftkafka.model.compiled import sources

_ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.dirname(__file__))))
_NOT_BUILT = "not built; install a C compiler and Python's headers, then repeat pip install with --force-reinstall --no-cache-dir"


def choose() -> None:
    """Python prefers a compiled module to the source beside it, so only the other choice needs a finder."""
    if obstacle() is not None:
        # Other finders keep their turn, such as the one with which pytest rewrites assertions.
        sys.meta_path.insert(sys.meta_path.index(PathFinder), _SourceFinder())


@cache
def obstacle() -> str | None:
    """Why this process runs the sources, and what helps. None if it runs the compiled modules."""
    if os.environ.get("RAFTKAFKA_COMPILED") == "0":
        return "RAFTKAFKA_COMPILED is 0; unset it"
    return defect()


def defect() -> str | None:
    """Why the installed modules cannot run, and what helps. None if they can."""
    if not sources.suits_interpreter():
        return sources.UNSUITABLE
    try:
        import_module(sources.STAMP)
        if path := changed_file():
            return f"{path} has changed since it was compiled; run make install, or reinstall raftkafka"
        for name in (sources.RUNTIME, *sources.SOURCES):
            _link(name)
    except ModuleNotFoundError:
        return _NOT_BUILT
    except (ImportError, OSError) as error:
        return f"{error}; reinstall raftkafka on this machine"
    return None


def changed_file() -> str | None:
    """A file that differs from the one that was compiled. None also if this interpreter has no build. Raises OSError."""
    try:
        built: dict[str, int] = import_module(sources.STAMP).CHECKSUMS
    except ImportError:
        return None
    return min([path for path, _ in built.items() ^ sources.checksums().items()], default=None)


def _link(name: str) -> None:
    """Load a module's library without running its code. At its import, it would be too late to choose the sources."""
    path = _path(name, EXTENSION_SUFFIXES[0])
    loader = ExtensionFileLoader(name, path)
    loader.create_module(ModuleSpec(name, loader, origin=path))


def _path(module: str, suffix: str) -> str:
    return os.path.join(_ROOT, *module.split(".")) + suffix


class _SourceFinder:
    """Finds every source of the package, because an earlier build may have compiled one that is not listed."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name.startswith("raftkafka.") and os.path.isfile(source := _path(name, ".py")):
            return spec_from_file_location(name, source)
        return None
