"""`frozen` gives values that behave like those of `dataclass`."""

from __future__ import annotations

import copy
import pickle
from dataclasses import InitVar, field, replace

import pytest

from raftkafka.model.frozen import frozen


@frozen
class Value:
    number: int
    name: str = "none"
    parts: tuple[int, ...]
    more: object = None


def test_values_are_copied_compared_and_pickled() -> None:
    made = Value(number=1, parts=(2,))
    assert copy.copy(made) == made
    assert pickle.loads(pickle.dumps(made)) == made
    assert hash(copy.copy(made)) == hash(made)
    assert replace(made, number=3) == Value(number=3, parts=(2,)) != made


def test_a_class_whose_init_does_more_keeps_it() -> None:
    @frozen
    class Lists:
        number: int
        each: list[int] = field(default_factory=list)

    @frozen
    class Doubles:
        number: int

        def __post_init__(self) -> None:
            self.number *= 2  # type: ignore[misc]

    assert Lists(number=1).each is not Lists(number=1).each
    assert Doubles(number=2).number == 4


def test_arguments_that_are_no_fields_and_methods_written_by_hand_are_heeded() -> None:
    @frozen
    class ByHand:
        number: int

        def __init__(self, *, number: int) -> None:
            object.__setattr__(self, "number", -number)

    @frozen
    class Extra:
        number: int
        unused: InitVar[int] = 0

    @frozen
    class Sets:
        number: int

        def __setattr__(self, name: str, value: object) -> None:
            object.__setattr__(self, name, repr(value))

    assert ByHand(number=1).number == -1
    assert Extra(number=1, unused=2).number == 1
    assert Sets(number=1).number == "1"


def test_a_value_derived_from_a_value_has_the_fields_of_both() -> None:
    @frozen
    class Longer(Value):
        length: int = 9

    made = Longer(parts=(1,), number=2)
    assert (made.number, made.name, made.parts, made.more, made.length) == (2, "none", (1,), None, 9)
    with pytest.raises(TypeError, match="length"):
        Value(number=1, parts=(), length=3)  # type: ignore[call-arg]
