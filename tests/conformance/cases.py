"""Builds the parameters of a test of which only a few cases have a marker."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable

import pytest


def cases(*axes: Iterable[object], mark: pytest.MarkDecorator, on: Collection[str]) -> list[object]:
    """Every combination of one value per axis. `on` has the ids of those that get `mark`.

    An id is the names of the values, joined by hyphens. An unknown id is an error, so that a new release of a client
    cannot silently take a case out of CI.
    """
    found = {"-".join(getattr(each, "name", each) for each in case): case for case in itertools.product(*axes)}
    if unknown := set(on) - found.keys():
        raise ValueError(f"{sorted(unknown)} are not among the cases {list(found)}")
    return [pytest.param(*case, id=name, marks=mark if name in on else ()) for name, case in found.items()]
