"""The decorators of values: `frozen` for dataclasses, `frozen_tuple` for named tuples.

Layer 0. Type checkers reject changes to a frozen value; the interpreter does not check it. `dataclass(frozen=True)`
does, at a price: it compiles seven functions for each class, which took half of a node's startup time, and sets each
field through `object.__setattr__`, which took a sixth of a small produce request.

If the package was built with a compiler, instantiating such a class runs no Python code (`_frozen.c`): it takes a fifth
of the time of `__init__`, or of the `__new__` of a named tuple. The objects are the same.
"""

from __future__ import annotations

from dataclasses import MISSING, dataclass, field, fields
from operator import attrgetter
from typing import Any, Final, TypeVar, dataclass_transform

from raftkafka.compiled import load

IS_COMPILED: Final = load("values._frozen")
if IS_COMPILED:
    from raftkafka.compiled.values._frozen import quicken

_T = TypeVar("_T")
_Tuple = TypeVar("_Tuple", bound=tuple[object, ...])


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
def frozen(cls: type[_T]) -> type[_T]:
    """A slotted, keyword-only dataclass that is equal and hashed by its fields."""
    made: Any = dataclass(slots=True, kw_only=True, eq=False, repr=False)(cls)
    each = fields(made)
    _compare(made, tuple([one.name for one in each if one.compare]))
    if "__repr__" not in vars(cls):
        made.__repr__ = _repr_of(tuple([one.name for one in each if one.repr]))
    _quicken(made)
    return made  # type: ignore[no-any-return]


@dataclass_transform(eq_default=False, kw_only_default=True, field_specifiers=(field,))
def mutable(cls: type[_T]) -> type[_T]:
    """A slotted, keyword-only dataclass with the constructor of `frozen`. It is equal only to itself."""
    made: Any = dataclass(slots=True, kw_only=True, eq=False, repr=False)(cls)
    _quicken(made)
    return made  # type: ignore[no-any-return]


def _quicken(made: Any) -> None:
    if IS_COMPILED and (each := fields(made)) and _only_stores(made):
        quicken(made, tuple([one.name for one in each]), 0, tuple([one.default for one in each]), MISSING)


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


def frozen_tuple(cls: type[_Tuple]) -> type[_Tuple]:
    """A `NamedTuple` with a faster constructor."""
    if IS_COMPILED and cls.__base__ is tuple:  # a subclass of a named tuple may have its own constructor
        names: tuple[str, ...] = cls._fields  # type: ignore[attr-defined]
        standard: dict[str, object] = cls._field_defaults  # type: ignore[attr-defined]
        quicken(cls, names, len(names), tuple([standard.get(name, MISSING) for name in names]), MISSING)
    return cls


def _only_stores(made: type) -> bool:
    """Whether the constructor only stores its arguments. The compiled constructor would skip any other work."""
    each = fields(made)
    if not all(one.init and one.default_factory is MISSING for one in each) or hasattr(made, "__post_init__"):
        return False
    # `dataclass` keeps a handwritten `__init__`; an InitVar is an argument but not a field.
    init = getattr(vars(made).get("__init__"), "__code__", None)
    given = () if init is None else init.co_varnames[1 : 1 + init.co_kwonlyargcount]
    is_generated = init is not None and init.co_filename == "<string>" and given == tuple([one.name for one in each])
    inherits = all(getattr(made, name) is getattr(object, name) for name in ("__new__", "__setattr__"))
    return is_generated and inherits and type(made) is type
