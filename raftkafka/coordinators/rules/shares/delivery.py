"""What one fetch acquires from one partition, and the limits that keep records which crash workers apart.

Pure. A *suspect* is a record that was lost with a worker, and has used up half of its deliveries. Invariant: a
delivery that has a suspect has no other record.

Brokers do not know each other's suspects, so each delays its own by a different time. Some clients fetch from all
brokers at once. For these, the brokers alternate every second, by their clocks, and only one gives out suspects at a
time.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from raftkafka.coordinators.rules.shares.allowance import Charge
from raftkafka.coordinators.rules.shares.spans import Span
from raftkafka.model.api.share_fetch import Caution
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import MemberId

DELIVERY_SPANS_MAX: Final = 500
"""A delivery ends with this many spans, however many records the fetch asks for."""
TURN_MS: Final = 1_000
TURN_GAP_MS: Final = 250


class Acquired(NamedTuple):
    first: int
    last: int
    deliveries: int
    caution: Caution = Caution.NONE


@mutable
class Delivery:
    """`left` is how many more records it takes, and `spare` how many it may add to finish a batch. With `reserves`, it
    counts only once the member has announced a start. `has_company`: the response has records of other partitions.
    """

    member_id: MemberId
    left: int
    acquired: list[Acquired]
    spare: int = 0
    is_bulk: bool = False
    """It adds the spare records even if they do not finish the batch."""
    reserves: bool = False
    has_company: bool = False
    spans: int = 0
    charge: Charge | None = None
    """Its records, as the topic's rate counts them."""

    def add(self, span: Span, caution: Caution) -> None:
        self.spans += 1
        self.left = self.left - span.size if self.spans < DELIVERY_SPANS_MAX else 0
        rows, first = self.acquired, span.first
        if rows and rows[-1][1:] == (first - 1, span.deliveries, caution):
            first = rows.pop().first
        rows.append(Acquired(first, span.last, span.deliveries, caution))


def caution_of(span: Span, limit: int) -> Caution:
    """The caution for the next delivery of a span, in a group with this delivery limit."""
    if not span.has_crashed:
        return Caution.NONE
    return Caution.ALONE if 2 * span.deliveries >= limit else Caution.ANNOUNCE


def allowed_together(span: Span, limit: int) -> int | None:
    """How many records of a span one fetch may get, and then no others. None if there is no such limit.

    As in Kafka, each delivery from half the limit on has half as many records, and the last attempt is made alone.
    """
    if (limit > 2 and span.deliveries >= limit - 1) or caution_of(span, limit) is Caution.ALONE:
        return 1
    halvings = span.deliveries - max(2, (limit + 1) // 2) + 1
    return max(1, span.together >> halvings) if halvings > 0 else None


def has_turn(rank: int, brokers: int, now_ms: int) -> bool:
    """Whether the broker with this rank may give a suspect to a client that fetches from all brokers at once.

    Such a client would get one suspect from each, and lose them together at every attempt. So the brokers take turns by
    their clocks, with a gap for the time between its requests.
    """
    turn, passed_ms = divmod(now_ms, TURN_MS)
    return brokers < 2 or (turn % brokers == rank and passed_ms < TURN_MS - TURN_GAP_MS)
