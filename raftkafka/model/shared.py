"""Work that many requests need alike is done once, even if they run in slices side by side."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from functools import cached_property
from typing import Any

from raftkafka.model.slices import pause

Memo = dict[Hashable, Any]


class _Progress(list[Any]):
    """The items that are mapped so far."""

    __slots__ = ()


def map_once[T, Mapped, Result](
    memo: Memo,
    key: Hashable,
    items: Sequence[T],
    function: Callable[[T], Mapped],
    finish: Callable[[list[Mapped]], Result],
) -> Result:
    """`finish(map(function, items))`, kept in `memo` under `key`. May pause, but `finish` must not.

    A caller continues where any other has paused. No caller waits for another, so any of them may be cancelled.
    """
    if key not in memo:
        memo[key] = _Progress()
    while type(done := memo[key]) is _Progress:
        at = len(done)
        if at == len(items):
            memo[key] = finish(done)
            continue
        mapped = function(items[at])
        if len(done) == at:
            done.append(mapped)
        pause()
    result: Result = done
    return result


class Shared[T](tuple[T, ...]):  # noqa: SLOT001 - it needs a dict
    """A tuple that is part of many responses. Codecs keep its encodings in `memo`, so they last as long as it does."""

    @cached_property
    def memo(self) -> Memo:
        return {}
