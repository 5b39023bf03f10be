"""What all lists of the API share: the parameters of search, order and page, and the rules that apply them. Pure.

An answer has `total`, the number of rows that match, and `complete`, which is false if a broker that might have more
rows did not answer. A list that is read from a log cannot be counted. Its answer has `next` instead: the `after` of the
request for the following rows, or null at the end.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from operator import itemgetter
from typing import Annotated, Any, Final

from raftkafka.console.api.schema import Natural, Range, Says, Size
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

PAGE_MAX: Final = 1_000
_DIGITS: Final = re.compile(r"\d+")

Limit = Annotated[int, Range(1, PAGE_MAX)]
Search = Annotated[str, Size(0, 1_000), Says("a case-insensitive substring of the name")]
Total = Annotated[int, Says("the number of rows that match, on all pages")]
Complete = Annotated[bool, Says("false if a broker that may have more rows did not answer")]
After = Annotated[str | None, Size(0, 4_000), Says("the `next` of the answer before; the list continues there")]
Next = Annotated[str | None, Says("the `after` for the following rows, even if this page is short; null at the end")]


@frozen
class ListQuery:
    """A route's subclass adds `sort`, a literal of the fields that it can sort by."""

    search: Search = ""
    descending: bool = False
    offset: Natural = 0
    limit: Limit = 100

    def matches(self, *texts: str | None) -> bool:
        wanted = self.search.casefold()
        return any(text is not None and wanted in text.casefold() for text in texts)

    def ordered[T](self, rows: Iterable[T], key: Callable[[T], Any]) -> list[T]:
        """Rows whose key is None are unknown, and come last in both directions. Ties keep their order. May pause."""
        keyed = [(key(row), row) for row in sliced(rows)]
        known = [(natural(by) if isinstance(by, str) else by, row) for by, row in sliced(keyed) if by is not None]
        known.sort(key=itemgetter(0), reverse=self.descending)
        return [row for _, row in known] + [row for by, row in keyed if by is None]

    def page[T](self, rows: list[T]) -> list[T]:
        return rows[self.offset : self.offset + self.limit]


def natural(name: str) -> tuple[str, str]:
    """The sort key by which `shop-2` comes before `shop-10`."""
    return _DIGITS.sub(lambda digits: digits[0].zfill(20), name.casefold()), name
