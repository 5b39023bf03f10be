"""Reads the lineage of Raft entries (docs/design/recovery.md).

No I/O. A leader's first entry is a no-op that carries a random token. Every release ignores the content of a
no-op, and stores and forwards it unchanged.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from operator import itemgetter
from typing import Final

from raftkafka.adapters.raft.library import Entry
from raftkafka.model.lineage import FACTS_MAX, UNKNOWN, Lineage, Span

TOKEN_BYTES: Final = 7


def span_of(entry: Entry, *, begins_term: bool) -> Span:
    command, index, term = entry
    return Span(term, index, index, int.from_bytes(command[1 : 1 + TOKEN_BYTES]) if begins_term else UNKNOWN)


def lineage_of(entries: Sequence[Entry]) -> Lineage:
    """The spans of consecutive entries. Entry 1 is left out, because each node makes its own."""
    spans: list[Span] = []
    end = len(entries)
    while end and entries[end - 1][1] > 1 and len(spans) < FACTS_MAX:
        _, last, term = entries[end - 1]
        end = bisect_left(entries, term, hi=end, key=itemgetter(2))
        spans.append(span_of(entries[end], begins_term=end > 0)._replace(last=last))
    return Lineage(spans=tuple(reversed(spans)))
