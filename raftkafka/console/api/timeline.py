"""The timeline: the events of all partitions in time order, and their state at a given moment.

It reads this node's histories (see `metadata.history`), which are bounded per partition, identical on every node, and
deleted with their topic. A scan runs in pieces, so that a large cluster does not delay other requests.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Final, Literal, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.partition_history import cause_words, document, known_cause, sentences
from raftkafka.client.admin.replica_advice import Advice
from raftkafka.client.admin.replica_inquiry import advice_for
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.incidents import (
    Incident,
    Past,
    TimelineEvent,
    grouped,
    incident_of,
    incident_of_deletion,
    told,
)
from raftkafka.console.api.listing import PAGE_MAX, Limit, Total
from raftkafka.console.api.partitions import (
    BY_NAME,
    HasController,
    Named,
    PartitionSearch,
    PartitionsQuery,
    TopicPart,
    node_or_none,
    selected,
)
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import INT64_MAX, Natural, Range, Says
from raftkafka.model.api.history import Deletion, PartitionCause, PastEvent
from raftkafka.model.errors import ApiError
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced, sliced_sparsely

EVENTS_MAX: Final = 2_000
SPANS: Final = 300
ADVICE_TIMEOUT_MS: Final = 10_000


@frozen
class TimelineQuery:
    from_ms: Natural = 0
    to_ms: Natural = INT64_MAX
    topic: TopicPart = ""
    search: PartitionSearch = ""
    limit: Annotated[
        int, Range(1, EVENTS_MAX), Says("the maximum number of events and of incidents; the newest are returned")
    ] = 500
    around_ms: Annotated[Natural, Says("return the incidents around this time instead of the newest")] = INT64_MAX


@frozen
class Timeline:
    first_ms: Annotated[int, Says("the time of the oldest retained event")]
    last_ms: Annotated[int, Says("now, by this node's clock")]
    activity: Annotated[tuple[int, ...], Says(f"the number of events in each of {SPANS} equal spans between these")]
    event_count: Annotated[int, Says("the number of events that match, including those beyond the limit")]
    events: Annotated[tuple[TimelineEvent, ...], Says("events of single partitions, oldest first")]
    incidents: Annotated[
        tuple[Incident, ...], Says("events grouped by cause, such as one broker failure; oldest first")
    ]
    earlier: Annotated[int, Says("the number of matching incidents before those that are returned")]
    later: Annotated[int, Says("the number of matching incidents after them")]


@frozen
class MomentQuery(PartitionsQuery):
    at_ms: Natural
    sort: Literal["topic", "partition", "leader", "isr", "since"] = "topic"
    limit: Limit = PAGE_MAX


@frozen
class PartitionThen:
    topic: str
    partition: int
    leader: int | None
    leader_epoch: int
    isr: tuple[int, ...]
    since_ms: Annotated[int | None, Says("since when this broker has led; null if that event is no longer retained")]
    cause: Annotated[str, Says("the cause of this leadership, as in `rk why --json`; unknown without `since_ms`")]
    node_id: int | None
    text: str


@frozen
class Moment:
    at_ms: int
    total: Total
    forgotten: Annotated[int, Says("the partitions that are left out because their history does not reach back so far")]
    has_controller: HasController
    partitions: Annotated[tuple[PartitionThen, ...], Says("omits partitions that did not exist yet")]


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
    """Each partition keeps only its last few events. A node keeps its last 10,000 deletions of topics in memory, so
    a restart may forget them.
    """
    context, query = call.context, call.query
    partitions = await selected(context, query.topic, query.search)
    deletions = await in_slices(context.broker.view.deletions)
    return await in_slices(timeline, partitions, deletions, query, now_ms=context.node.clock.now_ms())


def timeline(
    partitions: Sequence[Named], deletions: Sequence[Deletion], query: TimelineQuery, *, now_ms: int
) -> Timeline:
    """May pause."""
    # Many events share their time, so only the times are sorted: a sort cannot pause.
    by_time: defaultdict[int, list[Past]] = defaultdict(list)
    for topic, partition in sliced_sparsely(partitions):
        for number, event in enumerate(partition.history):
            by_time[event.time_ms].append(Past(topic, partition, number, event))
    parts = query.topic.lower(), query.search.lower()
    deleted = [each for each in sliced(deletions) if all(part in each.topic.lower() for part in parts)]

    counts = [(time_ms, len(each)) for time_ms, each in sliced(by_time.items())]
    counts += [(each.time_ms, each.partitions) for each in deleted]
    # The times are the controller's, whose clock may be ahead.
    first_ms, last_ms = min([*counts, (now_ms, 0)])[0], max([*counts, (now_ms, 0)])[0]
    activity = [0] * SPANS
    for time_ms, count in sliced(counts):
        activity[(time_ms - first_ms) * SPANS // (last_ms - first_ms + 1)] += count

    times = range(query.from_ms, query.to_ms + 1)
    past = [each for time_ms in sliced(sorted(by_time)) if time_ms in times for each in by_time[time_ms]]
    incidents: list[list[Past] | Deletion] = [*grouped(past), *[each for each in deleted if each.time_ms in times]]
    incidents.sort(key=_start_ms)
    end = min(
        len(incidents), max(query.limit, bisect_right(incidents, query.around_ms, key=_start_ms) + query.limit // 2)
    )
    start = max(0, end - query.limit)
    return Timeline(
        first_ms=first_ms,
        last_ms=last_ms,
        activity=tuple(activity),
        event_count=len(past),
        events=tuple([told(each) for each in sliced(past[-query.limit :])]),
        incidents=tuple([_incident(each) for each in sliced(incidents[start:end])]),
        earlier=start,
        later=len(incidents) - end,
    )


def _start_ms(incident: list[Past] | Deletion) -> int:
    return incident.time_ms if isinstance(incident, Deletion) else incident[0].event.time_ms


def _incident(incident: list[Past] | Deletion) -> Incident:
    return incident_of_deletion(incident) if isinstance(incident, Deletion) else incident_of(incident)


class _Then(NamedTuple):
    """`state` is a partition's last event up to a moment. `began` made its leader the leader, and may be forgotten."""

    topic: str
    partition: int
    state: PastEvent
    began: PastEvent | None


_ORDERS: Final[Mapping[str, Callable[[_Then], int | None]]] = {
    "partition": lambda each: each.partition,
    "leader": lambda each: each.state.leader,
    "isr": lambda each: len(each.state.isr),
    "since": lambda each: None if each.began is None else -each.began.time_ms,
}


@ROUTES.add("GET", "/timeline/state", "Each partition's leader at a given moment, with start time and cause")
async def get_moment(call: Call[MomentQuery, None]) -> Moment:
    context, query = call.context, call.query
    partitions = await selected(context, query.topic, query.search)
    has_controller = await context.broker.has_controller()
    return await in_slices(moment, partitions, query, has_controller=has_controller)


def moment(partitions: Sequence[Named], query: MomentQuery, *, has_controller: bool) -> Moment:
    """May pause."""
    rows: list[_Then] = []
    forgotten = 0
    for topic, partition in sliced_sparsely(partitions):
        history = partition.history
        until = [each for each in history if each.time_ms <= query.at_ms]
        if until:
            rows.append(_Then(topic, partition.index, until[-1], _began(until)))
        elif not history or history[0].cause != PartitionCause.CREATED:
            forgotten += 1
    if query.sort != BY_NAME:
        rows = query.ordered(rows, _ORDERS[query.sort])
    elif query.descending:
        rows.reverse()
    return Moment(
        at_ms=query.at_ms,
        total=len(rows),
        forgotten=forgotten,
        has_controller=has_controller,
        partitions=tuple([_shown(each) for each in sliced(query.page(rows))]),
    )


def _began(events: Sequence[PastEvent]) -> PastEvent | None:
    """The leader epoch does not tell: it also grows under the same leader, as when a replica is removed."""
    began = events[-1]
    for event in reversed(events):
        if event.leader != began.leader:
            return began
        began = event
    return began if began.cause == PartitionCause.CREATED else None


def _shown(then: _Then) -> PartitionThen:
    state, began = then.state, then.began
    return PartitionThen(
        topic=then.topic,
        partition=then.partition,
        leader=node_or_none(state.leader),
        leader_epoch=state.leader_epoch,
        isr=state.isr,
        since_ms=None if began is None else began.time_ms,
        cause=(PartitionCause.UNKNOWN if began is None else known_cause(began.cause)).name.lower(),
        node_id=None if began is None else node_or_none(began.node_id),
        text="the history does not reach back to its cause" if began is None else cause_words(began),
    )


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
