"""The decorators of dataclasses: `frozen` for values, and `mutable` for state.

Type checkers reject changes to a frozen value; the interpreter does not check it. `dataclass(frozen=True)`
does, at a price: it compiles seven functions for each class, which took half of a node's startup time, and sets each
field through `object.__setattr__`, which took a sixth of a small produce request.
"""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from operator import attrgetter
from typing import Any, dataclass_transform


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
def frozen[T](cls: type[T]) -> type[T]:
    """A slotted, keyword-only dataclass that is equal and hashed by its fields."""
    made: Any = dataclass(slots=True, kw_only=True, eq=False, repr=False)(cls)
    each = fields(made)
    _compare(made, tuple([one.name for one in each if one.compare]))
    if "__repr__" not in vars(cls):
        made.__repr__ = _repr_of(tuple([one.name for one in each if one.repr]))
    return made  # type: ignore[no-any-return]


@dataclass_transform(eq_default=False, kw_only_default=True, field_specifiers=(field,))
def mutable[T](cls: type[T]) -> type[T]:
    """A slotted, keyword-only dataclass that is equal only to itself."""
    return dataclass(slots=True, kw_only=True, eq=False, repr=False)(cls)


def _compare(made: Any, names: tuple[str, ...]) -> None:
    content = attrgetter(*names) if names else type  # all values of a class without fields are equal

    def __eq__(self: object, other: object) -> Any:  # noqa: N807
        return content(self) == content(other) if other.__class__ is self.__class__ else NotImplemented

    def __hash__(self: object) -> int:  # noqa: N807
        return hash(content(self))

    if "__eq__" not in vars(made):
        made.__eq__ = __eq__
        if vars(made).get("__hash__") is None:
            made.__hash__ = __hash__


def _repr_of(names: tuple[str, ...]) -> Any:
    def __repr__(self: object) -> str:  # noqa: N807
        return f"{type(self).__qualname__}({', '.join([f'{name}={getattr(self, name)!r}' for name in names])})"

    return __repr__
