"""Transactions: list, find hanging ones, abort.

The brokers check the rights: Describe for each transactional id that is shown, Write to abort by id, Alter on the cluster to abort a hanging one.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Annotated, Any, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.open_transactions import OpenTransaction, describe_known, search_hanging
from raftkafka.client.admin.transaction_ending import Expected, abort, abort_hanging
from raftkafka.client.admin.transaction_types import TransactionDescription, TransactionListing
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.listing import Limit, ListQuery, Total
from raftkafka.console.api.routes import Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import Natural, Range, Says
from raftkafka.console.context import Context
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.rights import ANY_NAME, AclOperation, AclResourceType
from raftkafka.model.slices import sliced

OPEN_STATES: Final = frozenset({"Ongoing", "PrepareCommit", "PrepareAbort"})
HANGING_AFTER_MS: Final = 900_000


@frozen
class TransactionsQuery(ListQuery):
    sort: Annotated[
        Literal["id", "state", "open", "ends", "coordinator"], Says("`open` is the age, and `ends` the deadline")
    ] = "id"
    open: Annotated[bool, Says("only ids with an open transaction")] = False
    limit: Limit = 500


@frozen
class TransactionPlace:
    topic: str
    partition: int


@frozen
class TransactionSummary:
    """The last four fields are null unless a transaction is open."""

    id: str
    state: str
    producer_id: int
    coordinator: int
    producer_epoch: int | None = None
    started_ms: int | None = None
    timeout_ms: int | None = None
    partitions: tuple[TransactionPlace, ...] | None = None


@frozen
class Transactions:
    total: Total
    transactions: tuple[TransactionSummary, ...]
    complete: Annotated[bool, Says("false while a partition of `__transaction_state` has no leader")]
    now_ms: Annotated[int, Says("the time on this node, from which ages follow")]


@frozen
class HangingQuery:
    written_before_ms: Annotated[
        int | None,
        Range(),
        Says("transactions that have written since this time are listed as `recent`; null means 15 minutes ago"),
    ] = None


@frozen
class HangingTransaction:
    topic: str
    partition: int
    start_offset: int
    producer_id: int
    last_write_ms: int
    outcome: Annotated[str | None, Says("`commit` or `abort`: how the producer's last transaction ended, if known")]


@frozen
class HangingTransactions:
    hanging: tuple[HangingTransaction, ...]
    recent: Annotated[tuple[HangingTransaction, ...], Says("those that hang too, and have a younger last record")]
    complete: Annotated[bool, Says("false if one of the next three fields says that something was not judged")]
    leaderless: Annotated[tuple[TransactionPlace, ...], Says("the partitions that could not be searched")]
    hidden: Annotated[int, Says("open transactions of ids that the caller may not describe, once for each partition")]
    all_topics: Annotated[bool, Says("false unless the caller may read every topic")]


@frozen
class ShownTransaction(Nothing):
    """Fields of the transaction as it was listed. 409 if the open one differs in one of them."""

    producer_id: Natural | None = None
    producer_epoch: Natural | None = None
    started_ms: Natural | None = None


@frozen
class ShownHanging(Nothing):
    """Identifies a transaction together with its first offset."""

    producer_id: Annotated[int | None, Range(), Says("as it was listed; 409 if the transaction has another")] = None


_ORDERS: Final[Mapping[str, Callable[[TransactionSummary], Any]]] = {
    "id": lambda row: row.id,
    "state": lambda row: row.state,
    "open": lambda row: None if row.started_ms is None else -row.started_ms,
    "ends": lambda row: None if row.started_ms is None else row.started_ms + (row.timeout_ms or 0),
    "coordinator": lambda row: row.coordinator,
}
_BY_TIME: Final = ("open", "ends")

ROUTES: Final = Routes()


@ROUTES.add("GET", "/transactions", "Transactional ids, with the start time and partitions of open transactions")
async def list_transactions(call: Call[TransactionsQuery, None]) -> Transactions:
    query, admin = call.query, await call.context.admin()
    gaps: list[Exception] = []
    listed = await admin.list_transactions(states=sorted(OPEN_STATES) if query.open else (), on_offline=gaps.append)
    rows = await in_slices(lambda: [_listed(each) for each in sliced(listed) if query.matches(each.transactional_id)])
    if query.sort in _BY_TIME:
        rows = await _with_descriptions(admin, rows)
    page = query.page(await in_slices(query.ordered, rows, _ORDERS[query.sort]))
    return Transactions(
        total=len(rows),
        transactions=tuple(page if query.sort in _BY_TIME else await _with_descriptions(admin, page)),
        complete=not gaps,
        now_ms=call.context.node.clock.now_ms(),
    )


@ROUTES.add("GET", "/transactions/hanging", "Open transactions that no coordinator knows; looks into every partition")
async def find_hanging(call: Call[HangingQuery, None]) -> HangingTransactions:
    """Needs READ on the topics, and DESCRIBE on each producer's transactional id. Mirrored topics are skipped."""
    context = call.context
    before_ms = call.query.written_before_ms
    if before_ms is None:
        before_ms = context.node.clock.now_ms() - HANGING_AFTER_MS
    led, leaderless, all_topics = await _partitions(context)
    found = await search_hanging(await context.admin(), led, written_before_ms=before_ms)
    return await in_slices(
        lambda: HangingTransactions(
            hanging=tuple(map(_hanging, sliced(found.hanging))),
            recent=tuple(map(_hanging, sliced(found.recent))),
            complete=all_topics and not leaderless and not found.hidden,
            leaderless=_places(leaderless),
            hidden=len(found.hidden),
            all_topics=all_topics,
        )
    )


@ROUTES.add("POST", "/transactions/{transaction}/abort", "Abort the open transaction of an id, and fence its producer")
async def abort_transaction(call: Call[NoQuery, ShownTransaction]) -> None:
    name, shown = call.path["transaction"], call.body
    await call.context.broker.admit_to_transaction(name)
    # A coordinator lookup would create the transaction state topic.
    if not call.context.broker.view.has_transactions:
        raise ApiError(ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, f"there is no transactional id {name!r}")
    await abort(await call.context.admin(), name, Expected(shown.producer_id, shown.producer_epoch, shown.started_ms))


@ROUTES.add(
    "POST",
    "/topics/{topic}/partitions/{partition}/transactions/{offset}/abort",
    "Abort the hanging transaction that is open from this offset on",
)
async def abort_in_partition(call: Call[NoQuery, ShownHanging]) -> None:
    """Needs the permissions of `GET /transactions/hanging`, and ALTER or CLUSTER_ACTION on the cluster."""
    place = TopicPartition(call.path["topic"], call.path["partition"])
    await call.context.broker.partition(*place)
    await abort_hanging(await call.context.admin(), place, call.path["offset"], producer_id=call.body.producer_id)


async def _partitions(context: Context) -> tuple[list[TopicPartition], list[TopicPartition], bool]:
    """Those with and without a leader whose producers the caller may see, and whether the caller may read all topics."""
    topics, view = await context.broker.topics(), context.broker.view

    def sort_out() -> tuple[list[TopicPartition], list[TopicPartition], bool]:
        led: list[TopicPartition] = []
        leaderless: list[TopicPartition] = []
        # The ACLs tell this, because the existence of a hidden topic must not.
        all_topics = view.offers(AclOperation.READ, AclResourceType.TOPIC, ANY_NAME)
        for topic in sliced(topics):
            if not view.offers(AclOperation.READ, AclResourceType.TOPIC, topic.name):
                all_topics = False
            elif view.mirrored_by(topic.name) is None:  # the source's coordinators end the transactions of a copy
                for each in sliced(topic.partitions):
                    (leaderless if each.leader_id == NO_NODE else led).append(
                        TopicPartition(topic.name, each.partition)
                    )
        return led, leaderless, all_topics

    return await in_slices(sort_out)


async def _with_descriptions(admin: Admin, rows: Sequence[TransactionSummary]) -> list[TransactionSummary]:
    found = await describe_known(admin, [each.id for each in rows if each.state in OPEN_STATES])
    return await in_slices(
        lambda: [_described(each.id, found[each.id]) if each.id in found else each for each in sliced(rows)]
    )


def _listed(listed: TransactionListing) -> TransactionSummary:
    return TransactionSummary(
        id=listed.transactional_id,
        state=listed.state,
        producer_id=listed.producer_id,
        coordinator=listed.coordinator_id,
    )


def _described(name: str, found: TransactionDescription) -> TransactionSummary:
    is_open = found.transaction_start_time_ms is not None
    return TransactionSummary(
        id=name,
        state=found.state,
        producer_id=found.producer_id,
        coordinator=found.coordinator_id,
        producer_epoch=found.producer_epoch if is_open else None,
        started_ms=found.transaction_start_time_ms,
        timeout_ms=found.transaction_timeout_ms if is_open else None,
        partitions=_places(found.topic_partitions) if is_open else None,
    )


def _places(places: Sequence[TopicPartition]) -> tuple[TransactionPlace, ...]:
    return tuple([TransactionPlace(topic=each.topic, partition=each.partition) for each in sliced(places)])


def _hanging(found: OpenTransaction) -> HangingTransaction:
    return HangingTransaction(
        topic=found.topic_partition.topic,
        partition=found.topic_partition.partition,
        start_offset=found.start_offset,
        producer_id=found.producer.producer_id,
        last_write_ms=found.producer.last_timestamp,
        outcome=found.outcome,
    )
