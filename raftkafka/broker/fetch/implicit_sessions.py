"""Keeps the rows of a consumer without a session from one fetch of its connection to the next (ADR 62).

Layer 3. The client cannot tell: each response lists every partition, as that of a temporary session would. Invariants:

- A session is either idle or serves one fetch. A fetch that finds no idle session begins a new one.
- A row that is not due has the entry that a new check would give. A partition notifies its rows of its own changes, and
  any other change, such as one of rights, ends the session.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from itertools import compress, count, filterfalse
from operator import not_
from typing import Any, Final

from raftkafka.broker.fetch.lane import Lane
from raftkafka.broker.fetch.session import FetchRow, FetchSession, Topics
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.context import RequestContext
from raftkafka.model.ids import NO_NODE, TopicIdPartition
from raftkafka.model.slices import FEW_ROWS, pause, sliced_sparsely
from raftkafka.replica.fetch_session import NO_SESSION

IDLE_S: Final = 5.0
"""An idle session ends after this time, or twice this time at the latest."""

IDLE_ROWS_MAX: Final = 100_000
"""The most rows in all idle sessions. Each takes about 1 kB, with what the codec remembers of it."""


class ImplicitSession(FetchSession):
    """`terms` are what its rows were checked under. `on_idle` takes the session when its fetch is answered."""

    __slots__ = ("_by_asked", "_listed", "_on_idle", "_order", "terms")

    def __init__(self, *, terms: object, now: float, on_idle: Callable[[ImplicitSession], None]) -> None:
        super().__init__(
            session_id=NO_SESSION,
            replica_id=NO_NODE,
            now=now,
            hurries=False,
            topics=Topics.KAFKA_IDS,
            user="",
            round_max_s=IDLE_S,
        )
        self.is_temporary = False
        self.terms = terms
        self._on_idle = on_idle
        self._order: list[FetchRow] = []
        self._by_asked: dict[int, FetchRow] = {}
        """The rows by the identity of their `asked`: the codec gives the same object for the same bytes."""
        self._listed: Sequence[FetchPartition] = ()
        """The codec remembers the rows of the last request for as long as this refers to them."""

    def relist(self, partitions: Sequence[FetchPartition]) -> bool:
        """Adopt the partitions of a request. False if it lists one twice: the caller must then `clear`. May pause."""
        order: list[Any] = list(map(self._by_asked.get, map(id, partitions)))
        for at in sliced_sparsely(list(compress(count(), map(not_, order)))):
            order[at] = self._changed(partitions[at])
        listed = set(order)
        if len(listed) < len(order):
            return False
        if len(listed) < len(self.rows):
            for row in sliced_sparsely(list(filterfalse(listed.__contains__, self.rows.values()))):
                del self._by_asked[id(row.asked)]
                self.forget(row.key)
        if len(order) > FEW_ROWS:
            pause()
        if len(self.due) > 1:
            # A client rotates its partitions, so that each gets its turn at a full response.
            self.due = dict.fromkeys(filter(self.due.__contains__, order))
        self._order, self._listed = order, partitions
        return True

    def _changed(self, asked: FetchPartition) -> FetchRow:
        row = self.rows.get((asked.topic_id, asked.partition))
        if row is None:
            key = TopicIdPartition(asked.topic_id, asked.partition)
            row = self.rows[key] = FetchRow(session=self, key=key, asked=asked)
        else:
            del self._by_asked[id(row.asked)]
            row.asked, row.entry = asked, None
        self._by_asked[id(asked)] = row
        self.due[row] = None
        return row

    def listed_rows(self) -> list[FetchRow]:
        return self._order

    def answered(self, *, may_go_on: bool) -> None:
        if may_go_on and self.rows:
            self._on_idle(self)
        else:
            self.clear()

    def clear(self) -> None:
        # These go first, so that the rows are freed between the pauses.
        self._order, self._by_asked = [], {}
        super().clear()
        self._listed = ()


class ImplicitSessions:
    """The idle sessions of this broker, at most one for each connection. `lane` drops the rows of those that end."""

    def __init__(self, lane: Lane) -> None:
        self._lane = lane
        self._loop = asyncio.get_running_loop()
        self._idle: dict[object, ImplicitSession] = {}  # the oldest one first
        self._generation = 0
        self._timer: asyncio.TimerHandle | None = None
        self.idle_rows = 0

    def outdate(self) -> None:
        """Topics were deleted or ACLs have changed, so no session may serve another fetch."""
        self._generation += 1

    def open(self, connection: object, context: RequestContext, request: Fetch, now: float) -> ImplicitSession | None:
        """The session for a consumer's fetch, or None if it needs a temporary one. May pause."""
        terms = (self._generation, context.principal, context.why_not_read is None, request.isolation_level)
        session = self._take(connection)
        if session is not None and session.terms != terms:
            self._lane.add(session.clear)
            session = None
        if session is None:
            session = ImplicitSession(terms=terms, now=now, on_idle=partial(self._keep, connection))
            context.on_close[self] = partial(self._end, connection)
        is_listed = False
        try:
            is_listed = session.relist(request.partitions)
        finally:
            if not is_listed:
                self._lane.add(session.clear)
        return session if is_listed else None

    def _keep(self, connection: object, session: ImplicitSession) -> None:
        if connection in self._idle:
            self._end(connection)  # the client has sent two fetches at once
        if self.idle_rows + len(session.rows) > IDLE_ROWS_MAX:
            session.clear()
            return
        self._idle[connection] = session
        session.counted_rows = len(session.rows)
        session.last_used_at = self._loop.time()
        self.idle_rows += session.counted_rows
        if self._timer is None:
            self._timer = self._loop.call_later(IDLE_S, self._end_old)

    def _take(self, connection: object) -> ImplicitSession | None:
        session = self._idle.pop(connection, None)
        if session is not None:
            self.idle_rows -= session.counted_rows
        return session

    def _end(self, connection: object) -> None:
        if (session := self._take(connection)) is not None:
            self._lane.add(session.clear)

    def _end_old(self) -> None:
        long_ago = self._loop.time() - IDLE_S
        for connection in [each for each, session in self._idle.items() if session.last_used_at <= long_ago]:
            self._end(connection)
        self._timer = self._loop.call_later(IDLE_S, self._end_old) if self._idle else None
