"""Names that modules define, and the meaning of names in their annotations.

Both come from the source: a name that is imported for annotations only does not exist at run time.
"""

from __future__ import annotations

import ast
import pkgutil
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any


def below(package: str) -> Iterator[ModuleType]:
    """The package and all modules below it, without those that start with an underscore."""
    top = import_module(package)
    yield top
    for each in pkgutil.walk_packages(top.__path__, f"{package}."):
        if not each.name.rpartition(".")[2].startswith("_"):
            yield import_module(each.name)


@cache
def defined(module: ModuleType) -> frozenset[str]:
    """Public names that the module exports or defines. Names that it only imports do not count."""
    names = set(getattr(module, "__all__", ()))
    for node in _tree(module).body:
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            names.add(node.name)
        elif isinstance(node, ast.Assign):
            names |= {target.id for target in node.targets if isinstance(target, ast.Name)}
        elif isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name):
            names.add(node.target.id)
    return frozenset([name for name in names if not name.startswith("_") and hasattr(module, name)])


def meaning(module: ModuleType, word: str) -> Any:
    """The object behind a name in an annotation of the module; None if it comes from outside of raftkafka."""
    home = _imported(module).get(word)
    return vars(module).get(word) if home is None else getattr(import_module(home), word, None)


@cache
def attributes(owner: type) -> tuple[str, ...]:
    """Public attributes that `__init__` sets on `self`."""
    [found] = [
        each for each in _tree(import_module(owner.__module__)).body if getattr(each, "name", None) == owner.__name__
    ]
    start = [each for each in ast.iter_child_nodes(found) if getattr(each, "name", None) == "__init__"]
    return tuple(
        [
            node.attr
            for function in start
            for node in ast.walk(function)
            if isinstance(node, ast.Attribute)
            and isinstance(node.ctx, ast.Store)
            and isinstance(node.value, ast.Name)
            and node.value.id == "self"
            and not node.attr.startswith("_")
        ]
    )


@cache
def _tree(module: ModuleType) -> ast.Module:
    """A compiled module lies beside its source."""
    path = Path(module.__file__)
    return ast.parse(path.with_name(path.name.partition(".")[0] + ".py").read_bytes())


@cache
def _imported(module: ModuleType) -> dict[str, str]:
    found: dict[str, str] = {}
    for node in ast.walk(_tree(module)):
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("raftkafka"):
            found |= {each.asname or each.name: str(node.module) for each in node.names}
    return found
