"""The Python API: everything that a program uses of `raftkafka.client`, `raftkafka.tasks` and `raftkafka.testing`.

That is what these packages export, and every class in a signature: a program also reads the fields of what
`describe_topics` returns. Facts name no modules, because code may move between them; import paths are separate facts.
`shown.py` selects those that are frozen.
"""

from __future__ import annotations

import dataclasses
import inspect
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from enum import Enum
from functools import cache
from importlib import import_module
from inspect import Parameter
from types import UnionType
from typing import Annotated, Any, Final, get_args, get_origin

from raftkafka.client import Consumer, Producer
from raftkafka.model.encoding import fields as field_types
from raftkafka.model.errors import RaftKafkaError
from tests.compatibility.readers import modules

PACKAGES: Final = ("raftkafka.client", "raftkafka.tasks", "raftkafka.testing")
_DOCUMENTED: Final = {
    "OpenTelemetryTracer": "raftkafka.adapters.tracing",
    "TracedProducer": "raftkafka.client.tracing",
    "process": "raftkafka.client.tracing",
    "security_options": "raftkafka.client_properties",
}
"""Names that the documentation imports from a module."""
_ACCEPTED: Final = (
    (Producer, "acks", (0, 1, -1, "0", "1", "-1", "all")),
    (Producer, "compression_type", ("none", "gzip", "snappy", "lz4", "zstd")),
    (Consumer, "auto_offset_reset", ("earliest", "latest", "none")),
    (Consumer, "isolation_level", ("read_uncommitted", "read_committed")),
    (Consumer, "partition_assignment_strategy", ("range", "roundrobin", "sticky", "cooperative-sticky")),
)
"""Arguments that take certain values only."""
_OF_SYNTAX: Final = frozenset(
    [
        "__aenter__",
        "__aexit__",
        "__aiter__",
        "__anext__",
        "__await__",
        "__bool__",
        "__bytes__",
        "__call__",
        "__contains__",
        "__enter__",
        "__exit__",
        "__float__",
        "__getitem__",
        "__index__",
        "__int__",
        "__iter__",
        "__len__",
        "__lt__",
        "__next__",
        "__str__",
    ]
)
"""Methods behind syntax and built-in functions: `with`, `for`, `len`, ..."""
_WORD: Final = re.compile(r"[A-Za-z_]\w*")
_ADDRESS: Final = re.compile(r" at 0x[0-9a-f]+")
Found = Iterator[tuple[str, str]]


def signatures() -> Found:
    yield from values()
    for name, thing in reachable().items():
        yield name, _kind(thing)
        if inspect.isclass(thing):
            yield from _class(name, thing)
        else:
            yield from _parameters(name, inspect.signature(thing))


def values() -> Found:
    """Values that constructors accept."""
    for client, name, choices in _ACCEPTED:
        for value in choices:
            with suppress(RaftKafkaError):
                client(**{name: value})
                yield f"{client.__name__}({name}={value!r})", "accepted"


def imports() -> Found:
    """The names that the packages export, and those that the documentation takes from other modules."""
    for package in PACKAGES:
        for name in import_module(package).__all__:
            yield f"from {package} import {name}", "works"
    for name, home in _DOCUMENTED.items():
        yield f"from {home} import {name}", "works"


def can_import(statement: str) -> bool:
    """Whether `from MODULE import NAME` works."""
    _, module, _, name = statement.split()
    try:
        found = import_module(module)
    except ImportError:
        return False
    return hasattr(found, name)


@cache
def reachable() -> dict[str, Any]:
    """Exported and documented names, exceptions, and all classes in their signatures."""
    found: dict[str, Any] = {}
    waiting = [
        (name, getattr(import_module(package), name)) for package in PACKAGES for name in import_module(package).__all__
    ]
    waiting += [(name, getattr(import_module(home), name)) for name, home in _DOCUMENTED.items()]
    for module in [each for package in PACKAGES for each in modules.below(package)]:
        things = [(name, getattr(module, name)) for name in sorted(modules.defined(module))]
        waiting += [(name, thing) for name, thing in things if _kind(thing) == "exception"]
    while waiting:
        name, thing = waiting.pop(0)
        if name not in found:
            found[name] = thing
            waiting += _mentioned(thing) if inspect.isclass(thing) else ()
        assert found[name] is thing, f"two things are called {name}: {found[name]!r} and {thing!r}"
    return found


def _mentioned(owner: type) -> Iterator[tuple[str, Any]]:
    for base in _ours(owner):
        module = import_module(base.__module__)
        texts = [str(text) for name, text in inspect.get_annotations(base).items() if _is_public(name)]
        for name, member in vars(base).items():
            if _is_public(name) or name == "__init__":
                texts += [str(text) for text in getattr(_function(member), "__annotations__", {}).values()]
        if issubclass(base, BaseException):
            yield base.__name__, base
        for word in _WORD.findall(" ".join(texts)):
            thing = modules.meaning(module, word)
            for one in get_args(thing) if isinstance(thing, UnionType) else (thing,):
                if inspect.isclass(one) and one.__module__.startswith("raftkafka.") and _is_public(one.__name__):
                    yield one.__name__, one


def _ours(owner: type) -> Iterator[type]:
    return (base for base in owner.__mro__ if base.__module__.startswith("raftkafka."))


def _is_public(name: str) -> bool:
    return not name.startswith("_") or name in _OF_SYNTAX


def _function(member: object) -> Callable[..., object] | None:
    if isinstance(member, property):
        return member.fget
    if isinstance(member, staticmethod | classmethod):
        return member.__func__
    return member if inspect.isfunction(member) else None


def _kind(thing: object) -> str:
    if inspect.isclass(thing):
        return "exception" if issubclass(thing, BaseException) else "class"
    return "function" if inspect.isfunction(thing) else "value"


def _class(name: str, thing: type[Any]) -> Found:
    for base in thing.__mro__[1:]:
        if issubclass(base, BaseException) or (base.__module__ == "builtins" and base is not object):
            yield f"{name} is a {base.__name__}", "yes"
    if thing.__eq__ is not object.__eq__ and thing.__hash__ is not None:
        yield f"{name} compares", "by value, and is hashable"
    if issubclass(thing, Enum):
        for member in thing:
            yield f"{name}.{member.name}", repr(member.value)
    elif not getattr(thing, "_is_protocol", False):
        yield from _parameters(name, _constructor(thing))
    for base in reversed([*_ours(thing)]):
        yield from _members(name, base)


def _constructor(thing: type[Any]) -> inspect.Signature:
    """Value classes may be built by compiled code, which has no signature, so it is derived from their fields."""
    if dataclasses.is_dataclass(thing):
        return inspect.Signature(
            [
                Parameter(
                    each.name,
                    Parameter.KEYWORD_ONLY if each.kw_only else Parameter.POSITIONAL_OR_KEYWORD,
                    default=_default_of(each),
                    annotation=each.type,
                )
                for each in dataclasses.fields(thing)
                if each.init
            ]
        )
    if issubclass(thing, tuple):
        fields, defaults, types = thing._fields, thing._field_defaults, thing.__annotations__
        return inspect.Signature(
            [
                Parameter(
                    each,
                    Parameter.POSITIONAL_OR_KEYWORD,
                    default=defaults.get(each, Parameter.empty),
                    annotation=types[each],
                )
                for each in fields
            ]
        )
    own = any("__init__" in vars(base) for base in _ours(thing))
    return inspect.signature(thing) if own else inspect.Signature()


def _default_of(field: dataclasses.Field[Any]) -> object:
    if field.default is not dataclasses.MISSING:
        return field.default
    return Parameter.empty if field.default_factory is dataclasses.MISSING else field.default_factory()


def _members(name: str, base: type) -> Found:
    for field, text in inspect.get_annotations(base).items():
        if _is_public(field):
            yield f"{name}.{field}", f"field: {_plain(text)}"
    for field in modules.attributes(base):
        if field not in inspect.get_annotations(base):
            yield f"{name}.{field}", "field"
    demanded = "required " if getattr(base, "_is_protocol", False) else ""
    for method, member in vars(base).items():
        function = _function(member)
        if function is None or not _is_public(method) or function.__module__ != base.__module__:
            continue
        signature = inspect.signature(function)
        kind = (
            "property"
            if isinstance(member, property)
            else "class method"
            if not inspect.isfunction(member)
            else "method"
        )
        wait = "async " if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function) else ""
        gives = "" if signature.return_annotation is Parameter.empty else f" -> {_plain(signature.return_annotation)}"
        yield f"{name}.{method}", f"{demanded}{wait}{kind}{gives}"
        parameters = list(signature.parameters.values())[0 if isinstance(member, staticmethod) else 1 :]
        yield from _parameters(f"{name}.{method}", signature.replace(parameters=parameters))


def _parameters(owner: str, signature: inspect.Signature) -> Found:
    for place, each in enumerate(signature.parameters.values(), 1):
        if each.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
            yield f"{owner}({each})".partition(":")[0].rstrip(")") + ")", f"any number: {_plain(each.annotation)}"
            continue
        where = "by name" if each.kind is Parameter.KEYWORD_ONLY else f"argument {place}"
        kind = "" if each.annotation is Parameter.empty else f": {_plain(each.annotation)}"
        if each.default is Parameter.empty:
            yield f"{owner}({each.name})", f"required {where}{kind}"
        else:
            yield f"{owner}({each.name})", f"{where}{kind}, default {_shown(each.default)}"


_ALIASES: Final = {
    name: get_args(value)[0].__name__ for name, value in vars(field_types).items() if get_origin(value) is Annotated
}


def _plain(annotation: object) -> str:
    """The type as callers see it, without the ranges and notes that the protocol adds."""
    text = (
        annotation if isinstance(annotation, str) else getattr(annotation, "__forward_arg__", None) or str(annotation)
    )
    text = re.sub(r'Annotated\[(.+?), (?:"[^"]*"|\'[^\']*\'|_[A-Z]+)\]', r"\1", text)
    return re.sub(r"\w+", lambda word: _ALIASES.get(word[0], word[0]), text)


def _shown(value: object) -> str:
    if isinstance(value, Enum):
        return str(value) if not isinstance(value, int) else f"{type(value).__name__}.{value.name}"
    if inspect.isroutine(value) or inspect.isclass(value):
        return value.__name__
    return _ADDRESS.sub("", repr(value))
