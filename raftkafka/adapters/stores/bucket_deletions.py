"""Deletes many objects although the store refuses some, with a bounded number of requests.

obstore reports only the first failure of a call, and may skip the objects after it. So a refused call is repeated for
each half of its names.
"""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from raftkafka.adapters.stores.bucket_errors import RefusedError, UnmetConditionError
from raftkafka.ports.object_store import BadObjectError, StoreError

REFUSALS_IN_A_ROW: Final = 16
"""After so many refused calls without a success between them, no call is split. One object among 250 causes nine at most."""


class Deletion:
    """One attempt to delete some objects."""

    def __init__(self, call: Callable[[Sequence[str]], Awaitable[object]], *, names_per_call: int) -> None:
        self._call = call
        self._names_per_call = names_per_call
        self._refusals: list[str] = []
        """A message for each object that the store is known to refuse."""
        self._refusals_in_a_row = 0
        self._unsplit_refusal: str | None = None
        """The message of a refused call that was not split."""

    async def run(self, names: Sequence[str]) -> None:
        """Raises StoreError at once if the store fails, and at the end if it refuses an object."""
        if len(names) > 1:
            # Otherwise a long run of refused objects would hide the same other objects from each attempt.
            start = secrets.randbelow(len(names))
            names = [*names[start:], *names[:start]]
        for first in range(0, len(names), self._names_per_call):
            await self._delete(names[first : first + self._names_per_call])

        if self._unsplit_refusal is not None:
            raise StoreError(f"{min(self._refusals, default=self._unsplit_refusal)}; many others are refused too")
        if len(self._refusals) > 1:
            raise StoreError(f"{min(self._refusals)}; {len(self._refusals)} objects are refused in all")
        if self._refusals:
            raise StoreError(self._refusals[0])

    async def _delete(self, names: Sequence[str]) -> None:
        if not await self._try(names):
            middle = len(names) // 2
            await self._delete(names[:middle])
            await self._delete(names[middle:])

    async def _try(self, names: Sequence[str]) -> bool:
        """Make one call. False if it is to be repeated for each half."""
        try:
            await self._call(names)
        except BadObjectError:
            # Google and Azure report a missing object.
            if len(names) > 1:
                return False
        except (RefusedError, UnmetConditionError) as error:
            self._refusals_in_a_row += 1
            if len(names) == 1:
                self._refusals.append(str(error))
            elif self._refusals_in_a_row < REFUSALS_IN_A_ROW:
                return False
            else:
                self._unsplit_refusal = str(error)
            return True
        self._refusals_in_a_row = 0
        return True
