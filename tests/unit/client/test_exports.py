"""A program that uses the client needs no import from any other module of raftkafka."""

from __future__ import annotations

import inspect
import pickle
import re
from dataclasses import is_dataclass
from enum import Enum
from types import SimpleNamespace
from typing import get_args, get_type_hints

import pytest

from raftkafka import client
from raftkafka.client.admin import offset_resets
from tests.support.paths import ROOT

CODE = client.ErrorCode.REQUEST_TIMED_OUT
PAGE = ROOT / "docs" / "reference" / "python-api.md"


def classes_in(hint: object) -> set[type]:
    """The dataclasses and enumerations that a caller needs to build a value of this type."""
    if is_dataclass(hint):
        return {hint}.union(*map(classes_in, get_type_hints(hint).values()))
    if isinstance(hint, type) and issubclass(hint, Enum):
        return {hint}
    return {each for part in get_args(hint) for each in classes_in(part)}


def test_every_class_in_the_arguments_of_admin_is_exported():
    exported = {name: getattr(client, name) for name in client.__all__}
    needed = set()
    for name, method in inspect.getmembers(client.Admin, inspect.isfunction):
        if not name.startswith("_"):
            arguments = SimpleNamespace(__annotations__={**method.__annotations__, "return": None})
            needed.update(
                *map(
                    classes_in, get_type_hints(arguments, exported | vars(offset_resets) | method.__globals__).values()
                )
            )
    assert {client.QuotaEntityPart, client.ShiftBy} <= needed
    assert not needed - set(exported.values())


def section(name: str) -> tuple[str, str]:
    """The first block under a heading of the page, and the text from there to the next heading."""
    found = re.search(
        rf"^### {name}\n\n```text\n(.*?)```(.*?)^#", PAGE.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL
    )
    return found[1], found[2].strip()


def test_the_page_explains_every_exported_exception():
    assert not [name for name in client.__all__ if name.endswith("Error") and not section(name)[1]]


@pytest.mark.parametrize("name", ["Producer", "Consumer", "ShareConsumer", "Admin"])
def test_the_page_lists_every_setting_with_its_default(name):
    """The generator reads the source, and this test the class that runs."""
    rows = dict(re.findall(r"^    (\w+): (.*),$", section(name)[0], re.MULTILINE))
    explained = section(name)[1] + section("Producer")[1] + section("Consumer")[1]
    for parameter in inspect.signature(getattr(client, name)).parameters.values():
        if parameter.name not in {"connect", "random", "clock", "options"}:  # the first three are for the simulator
            assert parameter.name in rows
            assert f"`{parameter.name}" in explained
            if isinstance(parameter.default, int):
                assert rows[parameter.name].endswith(f" = {parameter.default}"), parameter.name


def test_every_error_can_be_pickled():
    failure = client.AcknowledgementFailure(client.TopicPartition("t", 0), (1,), client.ApiError(CODE, "inner"))
    arguments = {
        client.AcknowledgementFailedError: ([failure],),
        client.RecordsLostError: (CODE, "text", 3),
        client.AuthenticationFailedError: ("text",),
        client.RetryLater: (5,),
    }
    for name in client.__all__:
        kind = getattr(client, name)
        if isinstance(kind, type) and issubclass(kind, BaseException) and kind is not client.PartialPromotionError:
            error = kind(*arguments.get(kind, (CODE, "text") if issubclass(kind, client.ApiError) else ("text",)))
            error.add_note("a note")
            copy = pickle.loads(pickle.dumps(error))
            assert (type(copy), str(copy), repr(vars(copy))) == (kind, str(error), repr(vars(error)))
