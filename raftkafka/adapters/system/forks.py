"""Resets objects that own threads in a forked child, because a fork does not copy threads."""

from __future__ import annotations

import os
from typing import Protocol
from weakref import WeakSet


class Forgets(Protocol):
    def forget(self) -> None:
        """Reset the object without waiting for the parent's threads. Called in the child right after the fork."""
        ...


_known: WeakSet[Forgets] = WeakSet()


def forget_in_child(each: Forgets) -> None:
    """Call `each.forget` in every child that is forked while `each` is alive."""
    _known.add(each)


def _forget_all() -> None:
    for each in list(_known):
        each.forget()


os.register_at_fork(after_in_child=_forget_all)
