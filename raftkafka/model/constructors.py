"""Faster constructors for the values that are made once for each row of a request.

A call of a class puts its keywords into a dict, and `__init__` takes them out again. A function gets them directly,
which halves the cost of a small value.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import MISSING, fields
from typing import Any


def constructor_of[**P, T](cls: Callable[P, T]) -> Callable[P, T]:
    """A function that does the same as a call of the `frozen` class, whose `__init__` must only store its arguments."""
    made: Any = cls
    assert not hasattr(made, "__post_init__")
    assert all(each.init and each.default_factory is MISSING for each in fields(made))
    names = [each.name for each in fields(made)]
    lines = [
        f"def {made.__name__}(*, {', '.join(names)}):",
        "_value = _new(_class)",
        *[f"_value.{name} = {name}" for name in names],
        "return _value",
    ]
    known: dict[str, Any] = {"_new": object.__new__, "_class": made}
    exec("\n    ".join(lines), known)  # noqa: S102 - the text has only the names of the class and its fields
    known[made.__name__].__kwdefaults__ = made.__init__.__kwdefaults__
    constructor: Callable[P, T] = known.pop(made.__name__)
    return constructor
