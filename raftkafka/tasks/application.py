"""Names the application to which a task belongs, so that no other one runs its jobs.

Invariant: a checkout and an installed wheel of one project have the same name. An application without a name is known
by its directory, which identifies it only on its own machine.
"""

from __future__ import annotations

import os
import re
import sys
import tomllib
from functools import cache
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.text_files import text_of

VARIABLE: Final = "RK_APPLICATION"
_MAIN: Final = ("__main__", "__mp_main__")


def application_of(module: str) -> str:
    """The name of the application that has this imported module, or else the absolute path of its directory.

    Raises:
        ConfigurationError: its pyproject.toml cannot be read.
    """
    if not (given := os.environ.get(VARIABLE)):
        return _project_of(module)
    return _normalized(given) if has_name(given) else given


def has_name(application: str) -> bool:
    return not os.path.isabs(application)


def import_name(module: str) -> str:
    """A script gets the name under which a worker imports it."""
    if module in _MAIN:
        main = sys.modules[module]
        if main.__spec__ is not None:
            return main.__spec__.name
        if file := getattr(main, "__file__", None):
            return Path(file).stem
    return module


@cache
def _project_of(module: str) -> str:
    file = Path(getattr(sys.modules.get(module), "__file__", None) or "__main__.py").absolute()
    depth = import_name(module).count(".") + (file.stem == "__init__")
    root = file.parents[min(depth, len(file.parents) - 1)]
    name = _installed_name(root, file) or next(filter(None, map(_declared_name, file.resolve().parents)), None)
    return str(root.resolve()) if name is None else _normalized(name)


def _normalized(name: str) -> str:
    """As in PEP 503."""
    return re.sub(r"[-_.]+", "-", name).lower()


def _installed_name(root: Path, file: Path) -> str | None:
    """`packages_distributions` would parse the list of every installed file."""
    from importlib.metadata import distributions

    row = f"\n{file.relative_to(root).as_posix()},"
    return next((each.name for each in distributions(path=[str(root)]) if row in f"\n{each.read_text('RECORD')}"), None)


def _declared_name(directory: Path) -> str | None:
    path = directory / "pyproject.toml"
    if not os.path.isfile(path):
        return None
    try:
        declared = tomllib.loads(text_of(read_bounded(path, SETTINGS), comments=("#",)))
    except (OSError, ValueError) as error:
        raise ConfigurationError(f"cannot read the application's name in {path} ({error}): set {VARIABLE}") from None
    match declared:
        case {"project": {"name": str(name)}} | {"tool": {"poetry": {"name": str(name)}}} if name:
            return name
    return None
