"""No call names the class of its response: the request declares it, and mypy infers it.

Pure code is exempt. It does no I/O, so it sends nothing: it declares the messages and encodes them.
A plain `isinstance` is allowed everywhere, because it tells a response from an error or from a pending one.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import raftkafka
from raftkafka.model.api import requests, response_of

PACKAGE = Path(raftkafka.__file__).parent
RESPONSES = frozenset(response_of(each).__name__ for each in requests().values())
PURE = ("coordinators/rules/", "metadata/", "model/", "ports/", "wire/")
TAKE_TYPES = ("isinstance", "TypeVar")


def name_of(node: ast.AST) -> str:
    """The last part of a dotted name. It is empty for any other expression."""
    return getattr(node, "attr", None) or getattr(node, "id", "")


def checks_class(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and name_of(node.func) == "isinstance" and name_of(node.args[1]) in RESPONSES


def rejects_class(node: ast.AST) -> bool:
    return isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not) and checks_class(node.operand)


def names_response(node: ast.AST) -> bool:
    """Whether the node passes a response class, puts one into a variable, or demands that a value has one."""
    match node:
        case ast.Call(func=function, args=arguments, keywords=keywords) if name_of(function) not in TAKE_TYPES:
            return any(name_of(each) in RESPONSES for each in [*arguments, *[each.value for each in keywords]])
        case ast.Assign(value=ast.Tuple(elts=values)):
            return any(name_of(each) in RESPONSES for each in values)
        case ast.Assign(value=value):
            return name_of(value) in RESPONSES
        case ast.Assert(test=test):
            return any(map(checks_class, ast.walk(test)))
        case ast.If(test=test, body=[ast.Raise()]):
            return any(map(rejects_class, ast.walk(test)))
    return False


def offending_lines(source: str) -> list[int]:
    return sorted(node.lineno for node in ast.walk(ast.parse(source)) if names_response(node))


def offences() -> Iterator[str]:
    for path in sorted(PACKAGE.rglob("*.py")):
        if path.relative_to(PACKAGE).as_posix().startswith(PURE):
            continue
        source = path.read_text(encoding="utf-8")
        if not RESPONSES.isdisjoint(re.findall(r"\w+Response\b", source)):  # Parsing every file would take seconds.
            yield from [f"{path.relative_to(PACKAGE)}:{line}" for line in offending_lines(source)]


def test_no_call_of_the_package_names_its_response():
    assert list(offences()) == []


@pytest.mark.parametrize(
    "line",
    [
        "ask(request, MetadataResponse)",
        "ask(request, kind=api.MetadataResponse)",
        "cast(MetadataResponse, answer)",
        "kind = MetadataResponse",
        "request, kind = Metadata(), MetadataResponse",
        "assert isinstance(answer, api.MetadataResponse)",
        "if not isinstance(answer, MetadataResponse) or not answer.topics: raise ProtocolError",
    ],
)
def test_a_named_response_is_found(line):
    assert offending_lines(line) == [1]


@pytest.mark.parametrize(
    "line",
    [
        "reply(MetadataResponse(topics=()))",
        "answers: dict[int, MetadataResponse] = {}",
        "response = outcome if isinstance(outcome, MetadataResponse) else None",
    ],
)
def test_a_response_may_be_built_annotated_and_told_from_other_values(line):
    assert offending_lines(line) == []
