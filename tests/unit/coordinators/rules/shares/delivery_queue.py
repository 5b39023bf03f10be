"""The records of one share-partition, on a log that exists only as offsets."""

from __future__ import annotations

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.acknowledgements import check_form
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.delivery import Delivery
from raftkafka.coordinators.rules.shares.portions import spare_for
from raftkafka.coordinators.rules.shares.spans import State
from raftkafka.model.api.share_fetch import AcknowledgementBatch
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.settings.values import ShareGroupSettings

GAP, ACCEPT, RELEASE, REJECT, RENEW, START, RETURN = range(7)


class Queue:
    """A log of `end` records in batches of `batch`."""

    def __init__(self, end: int = 100, batch: int = 1, **configs) -> None:
        self.deliveries, self.settings = Deliveries(0), ShareGroupSettings(**configs)
        self.end, self.batch, self.now = end, batch, 1.0

    def fetch(self, member: str, count: int, *, finishes_batches: bool = True, **more) -> list[tuple[int, int, int]]:
        spare = spare_for(count) if finishes_batches else 0
        self.last = Delivery(member_id=member, left=count, spare=spare, acquired=[], **more)
        self.deliveries.acquire(self.last, range(self.end), self.batch_end, self.settings, self.now)
        return [each[:3] for each in self.last.acquired]

    def batch_end(self, offset: int) -> int:
        return offset - offset % self.batch + self.batch - 1

    def ack(self, member: str, *batches: tuple[int, ...]) -> ErrorCode:
        rows = [AcknowledgementBatch(first_offset=a, last_offset=b, acknowledge_types=bytes(t)) for a, b, *t in batches]
        try:
            check_form(rows, may_renew=True, is_native=True)
            self.deliveries.acknowledge(member, rows, self.settings, self.now)
        except ApiError as error:
            return error.code
        return ErrorCode.NONE

    def crash(self, member: str, pause_s: float = 0.0) -> None:
        self.deliveries.release_all(member, self.settings, self.now, is_crash=True, pause_s=pause_s)

    def wait(self, seconds: float) -> None:
        self.now += seconds
        if self.deliveries.due_s <= self.now:
            self.deliveries.expire(self.settings, self.now)

    def stored(self) -> bytes:
        return snapshot.encode(self.deliveries.next_offset, self.deliveries.spans)

    def fail_over(self) -> None:
        stored = self.stored()
        self.deliveries = Deliveries(snapshot.summary(stored).next_offset, snapshot.spans_of(stored))

    def states(self) -> dict[int, tuple[State, int]]:
        return {at: (s.state, s.deliveries) for s in self.deliveries.spans for at in range(s.first, s.last + 1)}
