"""The node's budget for records that fetches have read and not yet sent (`fetch.memory.max.bytes`).

See docs/design/fetch.md.

Followers and consumers have separate shares. Regions count too: they are read into memory if their client slows
down. Invariants:

- A share grants memory only while it is not used up, so it is exceeded by one grant at most. Beyond that, each
  connection may always hold ALLOWANCE_BYTES.
- Fetches that wait are served in order, and each gets at least one batch of any size.
- A connection has at most one place in the queue, for its oldest fetch. That fetch never waits for the memory of later
  ones, whose responses cannot leave before its own.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Callable
from typing import Final

from raftkafka.model.context import RequestContext
from raftkafka.model.file_region import TRUSTED_S
from raftkafka.ports.probe import FetchMemoryStatistics

GRANT_MIN_BYTES: Final = 1 << 20
"""Smaller responses to a backlog would cost more in requests than they save in memory."""

ALLOWANCE_BYTES: Final = 64 << 10
"""A consumer that keeps up needs no more, and so does not queue behind those that read a backlog."""

STREAM_MIN_BYTES: Final = 256 << 10
"""A smaller response is sent faster from memory than from its files."""

STALL_S: Final = 10.0
"""If a share can serve no waiting fetch for this long, it closes the connections that have read nothing meanwhile."""

TRIM_AFTER_S: Final = 10.0
"""The allocator keeps the buffers of large responses for this long, because fresh pages cost more than a read."""


class FetchMemory:
    """The two shares of a node. `trim` returns the allocator's free memory to the kernel."""

    def __init__(self, max_bytes: int, trim: Callable[[], None] = lambda: None) -> None:
        self._followers = Share("followers", max_bytes // 4, trim)
        self._consumers = Share("consumers", max_bytes - max_bytes // 4, trim)

    def reservation(self, context: RequestContext) -> Reservation:
        """An empty reservation for the connection's next fetch."""
        return Reservation(self.account(context))

    def account(self, context: RequestContext) -> Account:
        account = context.fetch_account
        if type(account) is not Account:
            share = self._followers if context.is_node else self._consumers
            account = context.fetch_account = Account(share, context.cut)
        return account

    def statistics(self) -> tuple[FetchMemoryStatistics, ...]:
        return self._consumers.statistics(), self._followers.statistics()


class Share:
    """The budget of the followers or of the consumers, and the fetches that wait for it."""

    def __init__(self, name: str, max_bytes: int, trim: Callable[[], None]) -> None:
        self.max_bytes = max_bytes
        self.used_bytes = 0
        self.waits = 0
        self.holders: dict[Account, None] = {}
        self.queue: OrderedDict[Reservation, None] = OrderedDict()
        self.loop = asyncio.get_running_loop()
        self.now = self.loop.time
        self._name = name
        self._trim = trim
        self._trims_at = 0.0
        self._served_at = 0.0
        self._timer: asyncio.TimerHandle | None = None

    def offer(self) -> int:
        """The size of the next grant. Large grants shrink as the share fills, and leave its last third to minimal ones:
        a few clients that do not read cannot use it up.
        """
        if self.used_bytes >= self.max_bytes:
            return 0
        equal_part = self.max_bytes // (len(self.holders) + len(self.queue) + 1)
        return max(GRANT_MIN_BYTES, min(equal_part, self.max_bytes // 3 - self.used_bytes // 2))

    def enqueue(self, reservation: Reservation, *, first: bool) -> None:
        if self._timer is None:
            self._served_at = self.now()
            self._timer = self.loop.call_later(STALL_S, self._close_stalled)
        self.queue[reservation] = None
        self.queue.move_to_end(reservation, last=not first)
        self.serve()

    def serve(self) -> None:
        while self.queue and (offer := self.offer()):
            self._served_at = self.now()
            self.queue.popitem(last=False)[0].grant(offer)

    def trim_later(self) -> None:
        if (now := self.now()) >= self._trims_at:
            self._trims_at = now + TRIM_AFTER_S
            self.loop.call_later(TRIM_AFTER_S, self._trim)

    def _close_stalled(self) -> None:
        long_ago = self.now() - STALL_S
        if self.queue and self._served_at <= long_ago:
            for account in [each for each in self.holders if each.unsent and each.moved_at <= long_ago]:
                if account.cut is not None:
                    account.cut(f"it has not read its fetch response for {STALL_S:g} s, and others wait for the memory")
                account.close()
        self._timer = self.loop.call_later(STALL_S / 10, self._close_stalled) if self.queue else None

    def statistics(self) -> FetchMemoryStatistics:
        return FetchMemoryStatistics(
            share=self._name,
            max_bytes=self.max_bytes,
            used_bytes=self.used_bytes,
            waiting=len(self.queue),
            waits=self.waits,
        )


class Account:
    """The reservations of one connection, in the order of its requests."""

    def __init__(self, share: Share, cut: Callable[[str], None] | None) -> None:
        self.share = share
        self.cut = cut
        self.reservations: dict[Reservation, Callable[[], None] | None] = {}
        self.held_bytes = 0
        self.batch_bytes = 0
        """The size of a batch that did not fit. The next grant is at least this large."""
        self.is_owed = False
        """The last fetch gave up its place in the queue. The next one goes first."""
        self.unsent = 0
        """How many reservations belong to finished responses."""
        self.moved_at = 0.0
        self.streams_until = 0.0
        """A fetch before this time shows that the client has read a large response quickly."""
        self.is_untried = True

    def look_again(self) -> None:
        """A download has ended. Downloads refer to the account, or they would collect each fetch of a busy client."""
        for wake in filter(None, self.reservations.values()):
            wake()

    def close(self) -> None:
        # The newest first, so that no fetch of this connection moves up into the queue.
        for reservation in reversed(list(self.reservations)):
            reservation.release()


class Reservation:
    """The memory of one fetch. `size_bytes` is read-only, and 0 again after `release`."""

    def __init__(self, account: Account) -> None:
        self._account = account
        self._wanted_bytes = self.size_bytes = 0
        self._on_grant: Callable[[], None] | None = None
        self._is_unsent = False
        self.is_allowance = False
        """The share had nothing to offer. A fetch that finds more records than `size_bytes` should `wait`."""
        self.is_streaming = account.streams_until > 0 and account.share.now() < account.streams_until
        """The connection's last response was large, and the client has read it before a region would have expired."""
        account.streams_until = 0.0
        account.reservations[self] = None

    @property
    def is_released(self) -> bool:
        return self not in self._account.reservations

    @property
    def is_untried(self) -> bool:
        """The connection has had no records yet, so nothing is known about the client's speed."""
        return self._account.is_untried

    def waker(self, wake: Callable[[], None]) -> Callable[[], None]:
        """A function that calls `wake` until this reservation is released. It is equal for all fetches of a connection."""
        if not self.is_released:
            self._account.reservations[self] = wake
        return self._account.look_again

    def take(self, wanted_bytes: int) -> None:
        """Reserve up to `wanted_bytes` without waiting, unless there is a grant already."""
        account = self._account
        if self.size_bytes or self.is_released:
            return
        self._wanted_bytes = wanted_bytes
        offer = 0 if account.share.queue else account.share.offer()
        if offer and self._is_oldest():
            self.grant(offer)
        else:
            room = max(offer, ALLOWANCE_BYTES) - account.held_bytes
            self.is_allowance = room < GRANT_MIN_BYTES
            self._resize(max(0, min(wanted_bytes, room)))

    def grow(self, batch_bytes: int) -> bool:
        """Make room for a first batch that exceeds the reservation. If this fails, the next grant has the room."""
        account, share = self._account, self._account.share
        if self._is_oldest():
            has_room = share.used_bytes - self.size_bytes < share.max_bytes
        else:
            has_room = account.held_bytes - self.size_bytes + batch_bytes <= share.offer()
        if has_room and not self.is_allowance and not self.is_released:
            self._resize(batch_bytes)
            return True
        account.batch_bytes = batch_bytes
        return False

    def wait(self, on_grant: Callable[[], None]) -> None:
        """Queue for what `take` wanted. `on_grant` must only schedule work."""
        self._on_grant = on_grant
        self._account.share.waits += 1
        if self._is_oldest():
            self._enqueue()

    def give_up(self) -> None:
        """Stop waiting, without losing the connection's turn."""
        self._on_grant = None
        if self in self._account.share.queue:
            del self._account.share.queue[self]
            self._account.is_owed = True

    def grant(self, offer: int) -> None:
        account = self._account
        self.is_allowance = False
        self._resize(max(min(self._wanted_bytes, offer), account.batch_bytes))
        account.batch_bytes = 0
        if self._on_grant is not None:
            on_grant, self._on_grant = self._on_grant, None
            on_grant()

    def shrink(self, size_bytes: int) -> None:
        """Give back the rest."""
        if size_bytes < self.size_bytes:
            self._resize(size_bytes)
            self._account.share.serve()

    def answered(self) -> Reservation | None:
        """The response is finished. Returns what its connection must release, if there is anything."""
        account = self._account
        if not self.size_bytes:
            self.release()
            return None
        if not account.unsent:
            self.moved()
        if self.size_bytes > STREAM_MIN_BYTES:
            account.streams_until = account.share.now() + TRUSTED_S
        account.is_untried = False
        account.unsent += 1
        self._is_unsent = True
        return self

    def moved(self) -> None:
        self._account.moved_at = self._account.share.now()

    def release(self) -> None:
        account = self._account
        if self not in account.reservations:
            return
        was_oldest = self._is_oldest()
        del account.reservations[self]
        account.unsent -= self._is_unsent
        if self._on_grant is not None:
            self._on_grant = None
            account.share.queue.pop(self, None)
        if self.size_bytes > ALLOWANCE_BYTES:
            account.share.trim_later()
        self.shrink(0)
        if was_oldest and account.reservations:
            oldest = next(iter(account.reservations))
            if oldest._on_grant is not None:
                oldest._enqueue()

    def _is_oldest(self) -> bool:
        for oldest in self._account.reservations:
            return oldest is self
        return False

    def _enqueue(self) -> None:
        account = self._account
        first, account.is_owed = account.is_owed, False
        account.share.enqueue(self, first=first)

    def _resize(self, size_bytes: int) -> None:
        account, share = self._account, self._account.share
        change, self.size_bytes = size_bytes - self.size_bytes, size_bytes
        share.used_bytes += change
        account.held_bytes += change
        if account.held_bytes:
            share.holders[account] = None
        else:
            share.holders.pop(account, None)
