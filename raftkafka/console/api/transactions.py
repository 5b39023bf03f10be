"""Transactions: list, find hanging ones, abort.

The brokers check the rights: Describe for each transactional id that is shown, Write to abort by id, Alter on the cluster to abort a hanging one.
"""

from __future__ import annotations

from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.open_transactions import describe_known, open_transactions
from raftkafka.client.admin.transaction_ending import abort, abort_hanging
from raftkafka.client.admin.transaction_types import TransactionDescription, TransactionListing
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.routes import Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import Natural, Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced

TRANSACTIONS_MAX: Final = 500
"""Maximum number of transactions per response."""
DESCRIBED_MAX: Final = 100
"""How many open transactions are described in detail; each costs a request to its coordinator."""
OPEN_STATES: Final = frozenset({"Ongoing", "PrepareCommit", "PrepareAbort"})
HANGING_AFTER_MS: Final = 900_000


@frozen
class TransactionsQuery:
    search: Annotated[str, Size(0, 249), Says("a case-insensitive substring of the id")] = ""
    open: Annotated[bool, Says("only ids with an open transaction")] = False
    offset: Natural = 0
    limit: Annotated[int, Range(1, TRANSACTIONS_MAX)] = TRANSACTIONS_MAX


@frozen
class TransactionPlace:
    topic: str
    partition: int


@frozen
class TransactionSummary:
    """The last three fields are set only for the first hundred open transactions."""

    id: str
    state: str
    producer_id: int
    coordinator: int
    started_ms: int | None
    timeout_ms: int | None
    partitions: tuple[TransactionPlace, ...] | None


@frozen
class Transactions:
    total: int
    transactions: tuple[TransactionSummary, ...]
    complete: Annotated[bool, Says("false while a partition of `__transaction_state` has no leader")]


@frozen
class HangingQuery:
    written_before_ms: Annotated[
        int | None,
        Range(),
        Says("only transactions that have written nothing since this time; null means 15 minutes ago"),
    ] = None


@frozen
class HangingTransaction:
    topic: str
    partition: int
    start_offset: int
    producer_id: int
    last_write_ms: int


@frozen
class HangingTransactions:
    """Covers partitions that have a leader and that the caller may read."""

    hanging: tuple[HangingTransaction, ...]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/transactions", "Transactional ids, with the start time and partitions of open transactions")
async def list_transactions(call: Call[TransactionsQuery, None]) -> Transactions:
    query, admin = call.query, await call.context.admin()
    wanted = query.search.lower()
    gaps: list[Exception] = []
    listed = await admin.list_transactions(states=sorted(OPEN_STATES) if query.open else (), on_offline=gaps.append)
    found = [each for each in listed if wanted in each.transactional_id.lower()]
    page = found[query.offset : query.offset + query.limit]
    open_ids = [each.transactional_id for each in page if each.state in OPEN_STATES]
    described = await describe_known(admin, open_ids[:DESCRIBED_MAX])
    return Transactions(
        total=len(found),
        transactions=tuple([_summary(each, described.get(each.transactional_id)) for each in page]),
        complete=not gaps,
    )


@ROUTES.add("GET", "/transactions/hanging", "Open transactions that no coordinator knows; looks into every partition")
async def find_hanging(call: Call[HangingQuery, None]) -> HangingTransactions:
    context = call.context
    before_ms = call.query.written_before_ms
    if before_ms is None:
        before_ms = context.node.clock.now_ms() - HANGING_AFTER_MS
    found = await open_transactions(await context.admin(), await _readable(context), written_before_ms=before_ms)
    return HangingTransactions(
        hanging=tuple(
            [
                HangingTransaction(
                    topic=each.topic_partition.topic,
                    partition=each.topic_partition.partition,
                    start_offset=each.start_offset,
                    producer_id=each.producer.producer_id,
                    last_write_ms=each.producer.last_timestamp,
                )
                for each in found
                if each.is_hanging
            ]
        )
    )


@ROUTES.add("POST", "/transactions/{transaction}/abort", "Abort the open transaction of an id, and fence its producer")
async def abort_transaction(call: Call[NoQuery, Nothing]) -> None:
    name = call.path["transaction"]
    await call.context.broker.admit_to_transaction(name)
    # A coordinator lookup would create the transaction state topic.
    if not call.context.broker.view.has_transactions:
        raise ApiError(ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, f"there is no transactional id {name!r}")
    await abort(await call.context.admin(), name)


@ROUTES.add(
    "POST",
    "/topics/{topic}/partitions/{partition}/transactions/{offset}/abort",
    "Abort the hanging transaction that is open from this offset on",
)
async def abort_in_partition(call: Call[NoQuery, Nothing]) -> None:
    topic, partition = call.path["topic"], call.path["partition"]
    await call.context.broker.partition(topic, partition)
    await abort_hanging(await call.context.admin(), TopicPartition(topic, partition), call.path["offset"])


async def _readable(context: Context) -> list[TopicPartition]:
    """Partitions that have a leader and whose producers the caller may see."""
    topics = await context.broker.topics()
    return await in_slices(
        lambda: [
            TopicPartition(topic.name, each.partition)
            for topic in sliced(topics)
            if context.broker.view.offers(AclOperation.READ, AclResourceType.TOPIC, topic.name)
            for each in topic.partitions
            if each.leader_id != NO_NODE
        ]
    )


def _summary(listed: TransactionListing, found: TransactionDescription | None) -> TransactionSummary:
    """The description is newer than the listing and takes precedence."""
    is_open = found is not None and found.transaction_start_time_ms is not None
    return TransactionSummary(
        id=listed.transactional_id,
        state=listed.state if found is None else found.state,
        producer_id=listed.producer_id,
        coordinator=listed.coordinator_id,
        started_ms=found.transaction_start_time_ms if found is not None else None,
        timeout_ms=found.transaction_timeout_ms if found is not None and is_open else None,
        partitions=tuple(
            [TransactionPlace(topic=each.topic, partition=each.partition) for each in found.topic_partitions]
        )
        if found is not None and is_open
        else None,
    )
