"""Collects the lines of a generated function, and compiles them, as `dataclasses` does for `__init__`.

Invariant: the text depends only on layouts. No byte of a message becomes a part of it.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from typing import Any


class FunctionText:
    """The function `name`. `known` are the global names that its lines may use."""

    def __init__(self, name: str, parameters: str, **known: Any) -> None:
        self._name = name
        self._globals = known
        self._lines = [f"def {name}({parameters}):"]
        self._depth = 1
        self._numbers = count()

    def __str__(self) -> str:
        return "\n".join(self._lines)

    def add(self, *lines: str) -> None:
        self._lines += ["    " * self._depth + each for each in lines]

    @contextmanager
    def block(self, head: str) -> Iterator[None]:
        """Indent the lines that are added meanwhile below `head`."""
        self.add(f"{head}:")
        length = len(self._lines)
        self._depth += 1
        yield
        if len(self._lines) == length:
            self.add("pass")
        self._depth -= 1

    def variable(self, stem: str) -> str:
        """A name that is not in use."""
        return f"{stem}_{next(self._numbers)}"

    def constant(self, stem: str, value: Any) -> str:
        """An expression for any value."""
        if value is None or type(value) in (bool, int, str, bytes):
            return repr(value)
        name = self.variable(stem)
        self._globals[name] = value
        return name

    def compiled(self, title: str) -> Any:
        """The function. Tracebacks and profiles show `title` in the place of a file."""
        exec(compile(str(self), f"<{title}>", "exec"), self._globals)  # noqa: S102 - see the invariant
        return self._globals.pop(self._name)
