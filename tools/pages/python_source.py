"""Reads definitions from the package's source.

Nothing is imported, so the result does not depend on compiled modules or optional packages. It also covers the names that
a module imports only for its annotations.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from copy import deepcopy
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple

_ROOT: Final = Path(__file__).resolve().parents[2]
_WRAPPERS: Final = ("Annotated", "Final")

type Function = ast.FunctionDef | ast.AsyncFunctionDef


class Definition(NamedTuple):
    """A statement that defines a name. `note` is the string that follows an assignment."""

    name: str
    module: str
    node: ast.stmt
    note: str = ""

    @property
    def docstring(self) -> str:
        if isinstance(self.node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            return ast.get_docstring(self.node) or ""
        return self.note


@cache
def _tree(module: str) -> ast.Module:
    path = _ROOT.joinpath(*module.split("."))
    return ast.parse((path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_bytes())


def _defined(module: str, body: list[ast.stmt]) -> Iterator[Definition]:
    for node, following in pairwise([*body, ast.Pass()]):
        match following:
            case ast.Expr(value=ast.Constant(value=str(text))):
                note = " ".join(text.split())
            case _:
                note = ""
        match node:
            case ast.ClassDef(name=name) | ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
                yield Definition(name, module, node)
            case (
                ast.Assign(targets=[ast.Name(id=name) | ast.Attribute(value=ast.Name(id="self"), attr=name)])
                | ast.AnnAssign(target=ast.Name(id=name) | ast.Attribute(value=ast.Name(id="self"), attr=name))
                | ast.TypeAlias(name=ast.Name(id=name))
            ):
                yield Definition(name, module, node, note)


@cache
def _own(module: str) -> dict[str, Definition]:
    """The last definition of a name counts, so an implementation replaces its overloads."""
    return {each.name: each for each in _defined(module, _tree(module).body)}


@cache
def _imported(module: str) -> dict[str, tuple[str, str]]:
    statements = [inner for node in _tree(module).body for inner in (node.body if isinstance(node, ast.If) else [node])]
    return {
        alias.asname or alias.name: (node.module, alias.name)
        for node in statements
        if isinstance(node, ast.ImportFrom) and node.module and node.module.startswith("raftkafka")
        for alias in node.names
    }


def find(module: str, name: str) -> Definition | None:
    """What a name means in a module. None if it comes from outside of the package."""
    if name in _own(module):
        return _own(module)[name]
    return find(*_imported(module)[name]) if name in _imported(module) else None


def exported(module: str) -> list[str]:
    """The module's `__all__`."""
    node = _own(module)["__all__"].node
    assert isinstance(node, ast.Assign)
    return list(ast.literal_eval(node.value))


def ancestry(owner: Definition) -> Iterator[Definition]:
    """A class, and then its bases within the package."""
    yield owner
    for name in base_names(owner):
        if base := find(owner.module, name):
            yield from ancestry(base)


def base_names(owner: Definition) -> list[str]:
    assert isinstance(owner.node, ast.ClassDef)
    return [ast.unparse(each) for each in owner.node.bases]


def members(owner: Definition) -> dict[str, Definition]:
    """The methods and fields of a class and its bases, and the attributes that their `__init__` sets."""
    found: dict[str, Definition] = {}
    for each in ancestry(owner):
        assert isinstance(each.node, ast.ClassDef)
        for member in _defined(each.module, each.node.body):
            found.setdefault(member.name, member)
            if member.name == "__init__" and isinstance(member.node, ast.FunctionDef):
                on_self = [node for node in member.node.body if ast.unparse(node).startswith(("self.", "'", '"'))]
                found = {one.name: one for one in _defined(each.module, on_self)} | found
    return found


def plain(module: str, expression: ast.expr) -> str:
    """A type or a default as a caller sees it: aliases and constants are replaced by what they stand for."""
    return ast.unparse(_Expansion(module).visit(deepcopy(expression)))


class _Expansion(ast.NodeTransformer):
    def __init__(self, module: str) -> None:
        self._module = module

    def visit_Name(self, node: ast.Name) -> ast.AST:
        found = find(self._module, node.id)
        if found and isinstance(found.node, ast.Assign | ast.AnnAssign | ast.TypeAlias) and found.node.value:
            return ast.Name(plain(found.module, found.node.value))
        return node

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        """A name in a module that is imported as a whole loses its prefix."""
        package, name = _imported(self._module).get(ast.unparse(node.value), ("", ""))
        if package and _ROOT.joinpath(*package.split("."), f"{name}.py").is_file():
            return ast.Name(plain(f"{package}.{name}", ast.Name(node.attr)))
        return node

    def visit_Subscript(self, node: ast.Subscript) -> ast.AST:
        if ast.unparse(node.value) in _WRAPPERS:
            return ast.Name(
                plain(self._module, node.slice.elts[0] if isinstance(node.slice, ast.Tuple) else node.slice)
            )
        return self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """A NewType is shown as its base. A value of such a type, or of a private class, is shown as its argument."""
        name = ast.unparse(node.func)
        found = find(self._module, name)
        if node.args and (name == "NewType" or name.startswith("_") or (found and isinstance(found.node, ast.Assign))):
            return ast.Name(plain(self._module, node.args[-1]))
        return self.generic_visit(node)
