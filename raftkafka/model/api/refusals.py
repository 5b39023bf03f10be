"""Builds the refusal of a request, or of one of its rows, from the class of the answer. May pause.

One rule holds at each level, for a response as for its rows and theirs. An answer copies the fields that identify what
was asked: those without a default, and a topic's id. It carries the error if it has an `error_code`. Otherwise it repeats
the rows of what was asked, and these carry the error.
"""

from __future__ import annotations

from dataclasses import MISSING, fields, is_dataclass
from functools import cache
from typing import Any, NamedTuple, get_args, get_type_hints

from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_rows


def refused[T](
    kind: type[T], row: Any, code: ErrorCode, message: str | None = None, *, in_every_row: bool = False
) -> T:
    """The answer of class `kind` to `row`, which may be just a name or a number.

    With `in_every_row`, nested rows repeat the error even if the answer carries it itself.
    """
    form = _form_of(kind)  # type: ignore[arg-type]
    values = error_fields(kind, code, message)
    for name in form.identifying:
        values[name] = row if isinstance(row, str | int) else getattr(row, name)
    if form.has_topic_id and (topic_id := getattr(row, "topic_id", None)) is not None:
        values["topic_id"] = topic_id
    if in_every_row or not has_error_code(kind):
        for name, answer in form.nested:
            if (rows := getattr(row, name, None)) is not None:
                values[name] = refused_rows(answer, rows, code, message, in_every_row=in_every_row)
    return kind(**values)


def refused_rows[T](
    kind: type[T], rows: Any, code: ErrorCode, message: str | None = None, *, in_every_row: bool = False
) -> tuple[T, ...]:
    """As `refused`, for each row."""
    return tuple([refused(kind, each, code, message, in_every_row=in_every_row) for each in sliced_rows(rows)])


def error_fields(kind: Any, code: ErrorCode, message: str | None) -> dict[str, Any]:
    """The error, in those of its two fields that the class has."""
    error = {"error_code": code, "error_message": message}
    return {name: value for name, value in error.items() if name in kind.__dataclass_fields__}


def has_error_code(kind: Any) -> bool:
    return "error_code" in kind.__dataclass_fields__


def required_fields(kind: Any) -> list[str]:
    return [each.name for each in fields(kind) if each.default is MISSING and each.default_factory is MISSING]


def row_class(kind: Any, name: str) -> Any:
    """The class of the elements of a field, or None unless these are value classes."""
    return _row_classes(kind)[name]


@cache
def _row_classes(kind: Any) -> dict[str, Any]:
    hints = get_type_hints(kind)
    return {each.name: next(filter(is_dataclass, get_args(hints[each.name])), None) for each in fields(kind)}


class _Form(NamedTuple):
    """The fields of an answer, by how a refusal fills them. `nested` has the name and the class of rows with errors."""

    identifying: tuple[str, ...]
    has_topic_id: bool
    nested: tuple[tuple[str, Any], ...]


@cache
def _form_of(kind: Any) -> _Form:
    classes = _row_classes(kind)
    nested = {name: each for name, each in classes.items() if each and (has_error_code(each) or _form_of(each).nested)}
    identifying = [name for name in required_fields(kind) if name not in nested and name != "error_code"]
    return _Form(tuple(identifying), "topic_id" in classes, tuple(nested.items()))
