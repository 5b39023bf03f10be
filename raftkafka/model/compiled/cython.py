"""Stands in for the module `cython` where a source runs uncompiled and Cython is not installed."""

from collections.abc import Callable
from contextlib import nullcontext
from typing import Final

nogil: Final = nullcontext()


def cclass(kind: type) -> type:
    return kind


def no_gc(kind: type) -> type:
    return kind


def freelist(_size: int) -> Callable[[type], type]:
    return lambda kind: kind
