"""Generates the list of APIs in docs/reference/protocol-apis.md from the message classes."""

from __future__ import annotations

import dataclasses
import inspect
import sys
import textwrap
from collections.abc import Iterator
from typing import Annotated, Any, Final, get_args, get_origin

from raftkafka.model.api import Request, requests, response_of
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, Length, Range
from raftkafka.model.encoding.shape import field_of, is_optional, native_fields

_LINE_MAX: Final = 150
FIRST_OF_OURS: Final = 10_001
BEGIN: Final = (
    "<!-- From here on the page is generated: python -m tools.pages.protocol docs/reference/protocol-apis.md -->\n"
)


def renewed(page: str) -> str:
    """Return the page with the current APIs below the BEGIN line."""
    written, begin, _ = page.partition(BEGIN)
    assert begin, "the page lacks the line above its generated part"
    return f"{written}{begin}{''.join(_entry(key, request) for key, request in requests().items())}"


def _entry(key: int, request: type[Request]) -> str:
    classes: dict[type, None] = {}
    for message in (request, response_of(request)):
        _collect(message, classes)
    ours = ", raftkafka only" if key >= FIRST_OF_OURS else ""
    lines = [f"## {request.__name__} ({key}{ours})", *[line for each in classes for line in _lines(each)]]
    return "\n" + "\n".join([lines[0], "", *lines[1:]]) + "\n"


def _collect(of: type, found: dict[type, None]) -> None:
    """Add the class to `found`, followed by the classes of its fields."""
    if of not in found:
        found[of] = None
        for hint in native_fields(of).values():
            for part in _classes_in(hint):
                _collect(part, found)


def _classes_in(hint: Any) -> Iterator[type]:
    parts = get_args(hint)
    if any(isinstance(part, Range | Length) for part in parts):
        return  # the value is encoded as a number or as bytes
    if dataclasses.is_dataclass(hint):
        assert isinstance(hint, type)
        yield hint
    for part in parts:
        yield from _classes_in(part)


def _lines(of: type) -> Iterator[str]:
    fields = [f"`{name}` {_kind(hint)}{' (optional)' * is_optional(hint)}" for name, hint in native_fields(of).items()]
    yield f"- `{of.__name__}` = [{', '.join(fields)}]"
    said = inspect.getdoc(of)
    if said and not said.startswith(f"{of.__name__}("):  # skip the docstring that `dataclass` generates
        for paragraph in said.split("\n\n"):
            yield from textwrap.wrap(
                " ".join(paragraph.split()), _LINE_MAX, initial_indent="  ", subsequent_indent="  "
            )


def _kind(hint: Any) -> str:
    notes = get_args(hint)[1:] if get_origin(hint) is Annotated else ()
    return field_of(hint).text + "".join(
        [f": {each}" for each in notes if isinstance(each, str) and each != LAST_UNLESS_DEFAULT]
    )


if __name__ == "__main__":
    [path] = sys.argv[1:]
    with open(path, encoding="utf-8") as file:
        page = renewed(file.read())
    with open(path, "w", encoding="utf-8") as file:
        file.write(page)
