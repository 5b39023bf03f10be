"""The timeline: the events of all partitions in time order, and their state at a given moment.

It asks this node's broker for the histories (see `metadata.history`), which are bounded per partition, identical on every
node, and deleted with their topic. A scan runs in pieces, so that a large cluster does not delay other requests.
"""

from __future__ import annotations

import heapq
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.partition_history import cause_words, document, known_cause, sentences
from raftkafka.client.admin.replica_advice import Advice
from raftkafka.client.admin.replica_inquiry import advice_for
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.incidents import Incident, Past, TimelineEvent, incidents_of, node_or_none, told
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import INT64_MAX, Natural, Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.model.api.history import DescribePartitionHistoryResponse, PartitionCause
from raftkafka.model.errors import ApiError
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

EVENTS_MAX: Final = 2_000
PARTITIONS_MAX: Final = 1_000
ADVICE_TIMEOUT_MS: Final = 10_000
GATHERED_MAX: Final = 20_000
"""Events from which incidents are made: two for each partition of a large cluster."""

_Name = Annotated[str, Size(0, 249), Says("a case-insensitive substring of the topic name")]


@frozen
class TimelineQuery:
    from_ms: Natural = 0
    to_ms: Natural = INT64_MAX
    topic: _Name = ""
    limit: Annotated[
        int, Range(1, EVENTS_MAX), Says("the maximum number of events and of incidents; the newest are returned")
    ] = 500


@frozen
class Timeline:
    first_ms: Annotated[int, Says("the time of the oldest retained event")]
    last_ms: Annotated[int, Says("now, by this node's clock")]
    events: Annotated[tuple[TimelineEvent, ...], Says("events of single partitions, oldest first")]
    incidents: Annotated[
        tuple[Incident, ...], Says("events grouped by cause, such as one broker failure; oldest first")
    ]


@frozen
class MomentQuery:
    at_ms: Natural
    topic: _Name = ""
    limit: Annotated[int, Range(1, PARTITIONS_MAX)] = PARTITIONS_MAX


@frozen
class PartitionThen:
    topic: str
    partition: int
    leader: int | None
    leader_epoch: int
    isr: tuple[int, ...]
    since_ms: Annotated[int | None, Says("when this leadership began; null if that event is no longer retained")]
    cause: Annotated[str, Says("the cause of this leadership, as in `rk why --json`")]
    node_id: int | None
    text: str


@frozen
class Moment:
    at_ms: int
    partitions: Annotated[
        tuple[PartitionThen, ...],
        Says("omits partitions that did not exist yet or whose history does not reach back that far"),
    ]


@frozen
class PastState:
    time: int
    cause: str
    node: int
    leader: int
    leader_epoch: int
    isr: tuple[int, ...]


@frozen
class History:
    """The output of `rk why partition`, as JSON and as text. Leader -1 means none."""

    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    elr: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]
    fenced: tuple[int, ...]
    events: tuple[PastState, ...]
    sentences: Annotated[tuple[str, ...], Says("the output of `rk why partition`")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/timeline", "The history of leaders and in-sync replicas")
async def get_timeline(call: Call[TimelineQuery, None]) -> Timeline:
    query = call.query
    now_ms = call.context.node.clock.now_ms()
    first_ms = now_ms
    past: list[Past] = []
    async for place, history in _histories(call.context, query.topic):
        if history.events:
            first_ms = min(first_ms, history.events[0].time_ms)
        for number, event in enumerate(history.events):
            if query.from_ms <= event.time_ms <= query.to_ms:
                past.append(Past(place.topic, place.partition, history, number))
        if len(past) > 2 * GATHERED_MAX:
            past = await in_slices(_newest, past)
    return await in_slices(_timeline, past, first_ms=first_ms, now_ms=now_ms, limit=query.limit)


def _newest(past: list[Past]) -> list[Past]:
    return heapq.nlargest(GATHERED_MAX, sliced(past), key=_when)


def _timeline(past: list[Past], *, first_ms: int, now_ms: int, limit: int) -> Timeline:
    ordered = sorted(past, key=_when)
    return Timeline(
        first_ms=first_ms,
        last_ms=now_ms,
        events=tuple([told(each) for each in sliced(ordered[-limit:])]),
        incidents=tuple(incidents_of(ordered)[-limit:]),
    )


@ROUTES.add("GET", "/timeline/state", "Each partition's leader at a given moment, with start time and cause")
async def get_moment(call: Call[MomentQuery, None]) -> Moment:
    query = call.query
    found: list[PartitionThen] = []
    async for place, history in _histories(call.context, query.topic):
        then = _then(place, history, query.at_ms)
        if then is not None:
            found.append(then)
            if len(found) == query.limit:
                break
    return Moment(at_ms=query.at_ms, partitions=tuple(found))


@ROUTES.add("GET", "/topics/{topic}/partitions/{partition}/history", "Why a partition has its current leader")
async def get_history(call: Call[NoQuery, None]) -> History:
    topic, index = call.path["topic"], call.path["partition"]
    await call.context.broker.partition(topic, index)
    admin = await call.context.clients.admin()
    place = TopicPartition(topic, index)
    past = await admin.describe_partition_history(place)
    advice: list[Advice] = []
    if len(past.isr) < max(2, len(past.replicas)):  # otherwise no replica is known to be offline
        with suppress(ApiError):  # the user may lack the right to describe replicas
            advice = await advice_for(admin, place, past, ADVICE_TIMEOUT_MS)
    return History(
        leader=past.leader,
        leader_epoch=past.leader_epoch,
        replicas=past.replicas,
        isr=past.isr,
        elr=past.elr,
        adding=past.adding,
        removing=past.removing,
        fenced=past.fenced,
        events=tuple([PastState(**{**each, "isr": tuple(each["isr"])}) for each in document(past)["events"]]),
        sentences=tuple(sentences(f"{topic}-{index}", past, advice)),
    )


async def _histories(
    context: Context, wanted: str
) -> AsyncIterator[tuple[TopicPartition, DescribePartitionHistoryResponse]]:
    """Yield partitions by name and number, internal topics last."""
    for topic in await context.broker.topics(wanted):
        for each in topic.partitions:
            history = await context.broker.history(topic.name, each.partition)
            if history is not None:
                yield TopicPartition(topic.name, each.partition), history


def _when(past: Past) -> tuple[int, str, int, int]:
    return past.event.time_ms, past.topic, past.partition, past.number


def _then(place: TopicPartition, history: DescribePartitionHistoryResponse, at_ms: int) -> PartitionThen | None:
    until = [event for event in history.events if event.time_ms <= at_ms]
    if not until:
        return None
    last = until[-1]
    # The first retained event of this leadership. If older events were dropped, it may not be the real start.
    began = next(event for event in until if event.leader_epoch == last.leader_epoch)
    is_known = began is not history.events[0] or began.cause == PartitionCause.CREATED
    return PartitionThen(
        topic=place.topic,
        partition=place.partition,
        leader=node_or_none(last.leader),
        leader_epoch=last.leader_epoch,
        isr=last.isr,
        since_ms=began.time_ms if is_known else None,
        cause=known_cause(began.cause).name.lower(),
        node_id=node_or_none(began.node_id),
        text=cause_words(began),
    )
