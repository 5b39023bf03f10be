"""Checks that JSON can carry the arguments of a job, and notes which of its arrays are tuples. Pure.

Invariant: what passes the check arrives equal in value and in type. A subclass does not pass, because JSON would keep
only what its base class has. Arrays are numbered in the order of their opening brackets.
"""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterator
from itertools import count
from math import isfinite
from typing import Any, Final

DEPTH_MAX: Final = 100
"""How deeply lists and dicts may nest. It also ends the check of a value that contains itself."""
_DIGITS_MAX: Final = sys.int_info.default_max_str_digits
"""A worker's decoder refuses a longer number."""
_INT_END: Final = 10**_DIGITS_MAX


class NotJsonError(Exception):
    """Describes the first part of a value that JSON would refuse or change."""


class TooLargeError(Exception):
    """A value that repeats its parts may be far larger as JSON than in memory."""


class Inspection:
    """Of the arguments of one job, which may take `room` bytes. `tuples` has the numbers of those arrays."""

    def __init__(self, room: int) -> None:
        self.tuples: list[int] = []
        self._arrays = 0
        self._room = room

    def check(self, value: Any, depth: int = 0) -> None:
        """Raises NotJsonError or TooLargeError."""
        kind = type(value)
        self._room -= 1 + (len(value) if kind is str else value.bit_length() // 4 if kind is int else 0)
        if self._room < 0:
            raise TooLargeError
        if kind is str or kind is bool or value is None:
            return
        if kind is int:
            if abs(value) >= _INT_END:
                raise NotJsonError(f"an int of more than {_DIGITS_MAX} digits")
            return
        if kind is float:
            if not isfinite(value):
                raise NotJsonError(f"the float {value}")
            return
        if depth >= DEPTH_MAX:
            raise NotJsonError(f"more than {DEPTH_MAX} levels of nesting")
        if kind is dict:
            for key, each in value.items():
                if type(key) is not str:
                    raise NotJsonError(f"a key of type {type(key).__name__}")
                self._room -= len(key)
                self.check(each, depth + 1)
            return
        if kind is tuple:
            self.tuples.append(self._arrays)
        elif kind is not list:
            raise NotJsonError(f"a value of type {kind.__name__}")
        self._arrays += 1
        for each in value:
            self.check(each, depth + 1)


def with_tuples(values: list[Any], tuples: Collection[int]) -> list[Any]:
    """The decoded values, with the tuples that an `Inspection` of them in this order has found."""
    numbers = count()
    return [_restored(each, tuples, numbers) for each in values]


def _restored(value: Any, tuples: Collection[int], numbers: Iterator[int]) -> Any:
    if type(value) is dict:
        return {key: _restored(each, tuples, numbers) for key, each in value.items()}
    if type(value) is not list:
        return value
    kind = tuple if next(numbers) in tuples else list
    return kind([_restored(each, tuples, numbers) for each in value])
