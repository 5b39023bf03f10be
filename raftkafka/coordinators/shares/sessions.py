"""Share sessions: the partitions that one member reads on this broker, and the order of its requests.

Invariants (S7): the end of a session or of its connection releases the member's records, and the number of
sessions is bounded. Each row is either due, so that the next fetch looks at it, or asleep in its share-partition.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final, Protocol

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.shares.acknowledgements import Run, without_redelivered
from raftkafka.coordinators.rules.shares.delivery import Delivery
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model.api.share_fetch import CLOSE_EPOCH, OPEN_EPOCH
from raftkafka.model.context import RequestContext
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, MemberId, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows

IDLE_S: Final = 3_600.0
"""A session without a request for this long is closed. It is the longest lock that Kafka allows."""
ROWS_MAX: Final = 100_000


class Fetching(Protocol):
    """The fetch that a session is serving."""

    @property
    def is_waiting(self) -> bool: ...

    def wake(self, share: SharePartition) -> bool: ...

    def hurry(self) -> None:
        """Acquire nothing more, and respond soon."""

    def abandon(self) -> None:
        """The member will not get the response."""


class Tour(Protocol):
    """Directs the members that fetch from one broker at a time."""

    def miss(self, session: Session) -> None: ...

    def is_called(self, session: Session) -> bool: ...


class Row:
    """One partition of a session. `share` is None until a fetch has opened it. `error` is the last one that was sent.
    `had_topic`: the topic existed when the partition was added.
    """

    __slots__ = ("error", "had_topic", "key", "session", "share")

    def __init__(self, session: Session, key: TopicIdPartition, *, had_topic: bool) -> None:
        self.session = session
        self.key = key
        self.had_topic = had_topic
        self.share: SharePartition | None = None
        self.error = ErrorCode.NONE

    @property
    def is_open(self) -> bool:
        """Whether it has a share-partition with a start offset."""
        share = self.share
        return share is not None and share.stored.is_open() and share.stored.deliveries is not None

    def attach(self, share: SharePartition | None) -> None:
        old, self.share = self.share, share
        if old is not None:
            old.sessions -= 1
            old.forget(self)
        if share is not None:
            share.sessions += 1

    def wake(self) -> bool:
        self.session.make_due(self)
        fetch = self.session.fetch
        if self.share is not None and self.session.tour is not None:
            self.share.pace.is_contested |= self.share.sessions > 1  # the others may wait at another broker
        if fetch is None and self.session.tour is not None:
            self.session.tour.miss(self.session)
        return fetch is not None and self.share is not None and fetch.wake(self.share)

    def look_again(self) -> None:
        """A download has ended. The row may have left its session meanwhile."""
        if self in self.session.due:
            self.wake()


class Session:
    """`holds` has the share-partitions in which the member may hold records, including those that it has forgotten.
    `reserves`: its last fetch has reserved records. `suspect` is the place of the last suspect that it has acquired.
    """

    def __init__(self, group_id: GroupId, member_id: MemberId) -> None:
        self.group_id = group_id
        self.member_id = member_id
        self.epoch = OPEN_EPOCH
        self.rows: dict[TopicIdPartition, Row] = {}
        self.due: dict[Row, None] = {}
        self.unopened: dict[Row, None] = {}
        """The due rows that are known not to be open."""
        self.holds: dict[TopicIdPartition, SharePartition] = {}
        self.unconfirmed: dict[TopicIdPartition, tuple[SharePartition, list[Run]]] = {}
        """For each partition, the last acknowledgements that were applied but not stored in time. Clients repeat them."""
        self.fetch: Fetching | None = None
        self.tour: Tour | None = None
        self.ended_for: dict[NodeId, tuple[int, int]] = {}
        """For each broker that has called the member: its session epoch there, and the fetches that have ended for it."""
        self.is_closed = self.reserves = False
        self.suspect: tuple[SharePartition, int] | None = None
        self.working_since_s = 0.0
        """The time of its last delivery or acknowledgement."""
        self.used_at_s = 0.0
        self.on_close: dict[object, Callable[[], None]] = {}
        """That of the connection which has opened it."""

    def add(self, key: TopicIdPartition, *, has_topic: bool) -> None:
        """A partition that the request names is looked at even without news, so that a lost right is reported."""
        row = self.rows.get(key)
        if row is None and len(self.rows) < ROWS_MAX:
            row = self.rows[key] = Row(self, key, had_topic=has_topic)
        if row is not None:
            if row.share is not None:
                row.share.forget(row)
            self.make_due(row)

    def make_due(self, row: Row) -> None:
        self.due[row] = None
        if not row.is_open:
            self.unopened[row] = None

    def remove(self, key: TopicIdPartition) -> None:
        if (row := self.rows.pop(key, None)) is not None:
            self.due.pop(row, None)
            self.unopened.pop(row, None)
            row.attach(None)

    def clear(self) -> None:
        """May pause."""
        for key in sliced_rows(list(self.rows)):
            self.remove(key)

    def find_work(self) -> tuple[SharePartition, int] | None:
        """A partition with records for a member that is not fetching here, and about how many. May pause."""
        for row in sliced(list(self.due)):
            if self.fetch is not None or self.holds_suspect():
                break
            if row in self.due and (share := row.share) is not None and row.is_open:
                settings, deliveries = share.settings, share.ready()
                if deliveries is not None and deliveries.wanted(0, end := share.end_offset(settings), settings):
                    return share, deliveries.waiting(end)
                if row.is_open:
                    del self.due[row]
                    share.sleep(row)
        return None

    def note_delivery(self, key: TopicIdPartition, delivery: Delivery) -> None:
        """The records leave for the member now."""
        if (earlier := self.unconfirmed.get(key)) is not None:
            ranges = [(each.first, each.last) for each in delivery.acquired]
            self.unconfirmed[key] = earlier[0], without_redelivered(earlier[1], ranges)

    def holds_suspect(self) -> bool:
        if self.suspect is not None:
            share, offset = self.suspect
            deliveries = share.stored.deliveries
            if deliveries is None or not deliveries.is_held_by(self.member_id, offset):
                self.suspect = None
        return self.suspect is not None

    def release(self, *, is_crash: bool) -> None:
        """May pause."""
        self.clear()
        for share in sliced(list(self.holds.values())):
            share.release_all(self.member_id, is_crash=is_crash, scatters=not self.reserves)
        self.holds.clear()


class Sessions:
    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._sessions: dict[tuple[GroupId, MemberId], Session] = {}

    def __len__(self) -> int:
        return len(self._sessions)

    def get(self, group_id: GroupId, member_id: MemberId) -> Session | None:
        return self._sessions.get((group_id, member_id))

    def open(self, group_id: GroupId, member_id: MemberId, context: RequestContext, limit: int) -> Session:
        """As in Kafka, a member that replaces its session keeps its records. May pause. Raises ApiError."""
        old = self._sessions.get((group_id, member_id))
        if old is None and len(self._sessions) >= limit:
            raise ApiError(ErrorCode.SHARE_SESSION_LIMIT_REACHED, f"group.share.max.share.sessions is {limit}.")
        session = self._sessions[group_id, member_id] = Session(group_id, member_id)
        session.on_close = context.on_close
        session.on_close[session] = lambda: self._lose(session)
        self._used(session)
        if old is not None:
            session.holds, old.holds = old.holds, {}
            session.suspect, session.working_since_s = old.suspect, old.working_since_s
            self.close(old)
            old.clear()
        return session

    def resume(self, group_id: GroupId, member_id: MemberId, epoch: int) -> Session:
        """The session of a request with any epoch but the first. Raises ApiError."""
        session = self._sessions.get((group_id, member_id))
        if session is None:
            raise ApiError(ErrorCode.SHARE_SESSION_NOT_FOUND, "The member has no share session on this broker.")
        if epoch not in (session.epoch, CLOSE_EPOCH):
            raise ApiError(
                ErrorCode.INVALID_SHARE_SESSION_EPOCH, f"The session's epoch is {session.epoch}, not {epoch}."
            )
        self._used(session)
        if session.fetch is not None:
            session.fetch.hurry()
        return session

    def _used(self, session: Session) -> None:
        session.epoch = session.epoch % INT32_MAX + 1
        session.used_at_s = self._now_s()

    def close(self, session: Session) -> None:
        """The caller releases the records."""
        if not session.is_closed:
            session.is_closed = True
            session.on_close.pop(session, None)
            if self._sessions.get((session.group_id, session.member_id)) is session:
                del self._sessions[session.group_id, session.member_id]
            if session.fetch is not None:
                session.fetch.abandon()

    def _lose(self, session: Session) -> None:
        self.close(session)
        in_slices(partial(session.release, is_crash=True))

    def hurry(self) -> None:
        """For a test cluster: end the waiting fetches, so that the next ones meet an injected fault."""
        for session in self._sessions.values():
            if session.fetch is not None:
                session.fetch.hurry()

    def tidy(self) -> None:
        """May pause."""
        for session in sliced(list(self._sessions.values())):
            if session.used_at_s + IDLE_S < self._now_s():
                self._lose(session)
