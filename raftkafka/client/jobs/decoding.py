"""Reads the JSON of a job, which any client may have written. Pure.

Invariant: what is read can be written as JSON again. Python's own limit of depth depends on the thread's stack, so with it
a worker would run a job that `rk jobs` cannot show.
"""

from __future__ import annotations

import json
from math import isfinite
from typing import Any, Final

from raftkafka.client.jobs.arguments import DEPTH_MAX

_LEVELS_MAX: Final = DEPTH_MAX + 2
"""An argument is within the job's object, and within its `args` or `kwargs`."""
_TOO_DEEP: Final = f"found more than {DEPTH_MAX} levels of nesting"
_NESTING: Final = frozenset({list, dict})


def decoded(value: bytes) -> Any:
    """Raises ValueError."""
    text = value.decode(json.detect_encoding(value), "surrogatepass")
    try:
        document = _decode(text)
    except RecursionError:
        raise ValueError(_TOO_DEEP) from None
    if text.count("[") + text.count("{") > _LEVELS_MAX and _is_too_deep(document):
        raise ValueError(_TOO_DEEP)
    return document


def _is_too_deep(document: object) -> bool:
    level: list[Any] = [[document]]
    for _ in range(_LEVELS_MAX + 1):
        contents = (each.values() if type(each) is dict else each for each in level)
        if not (level := [each for content in contents for each in content if type(each) in _NESTING]):
            return False
    return True


def _finite(text: str) -> float:
    if not isfinite(number := float(text)):
        raise ValueError(f"found the float {number}")
    return number


_decode: Final = json.JSONDecoder(parse_float=_finite, parse_constant=_finite).decode
