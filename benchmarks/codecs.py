"""Switches between the record codecs: the compiled one, if available, and the Python one.

The producer's per-record code is switched with the codec.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

from raftkafka.client.producer import appending, topic_route
from raftkafka.record import build, compiled, iterate

_NAMES: Final[dict[Any, tuple[str, ...]]] = {
    build: ("lay_out_values", "lay_out_records"),
    iterate: ("read_values", "read_records"),
}

_STEP: Final = "Appender"

CODECS: Final = ("compiled", "Python") if compiled.IS_COMPILED else ("Python",)


@contextmanager
def using(codec: str) -> Iterator[None]:
    """Use `codec`, one of CODECS, in this process for the duration of the block."""
    before: list[tuple[Any, str, Any]] = [
        (module, name, getattr(module, name)) for module, names in _NAMES.items() for name in names
    ]
    before.append((topic_route, _STEP, getattr(topic_route, _STEP)))
    if codec == "Python":
        for module, name, _ in before[:-1]:
            setattr(module, name, lambda *_: None)
        setattr(topic_route, _STEP, appending.Appender)
    try:
        yield
    finally:
        for module, name, function in before:
            setattr(module, name, function)
