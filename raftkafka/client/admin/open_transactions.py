"""Finds open transactions in partitions and matches them with their coordinators' state.

An open transaction holds back the last stable offset. A transaction that no coordinator knows is hanging: it stays open
until an operator ends it. Invariant: a transaction whose id the user may not describe is never taken for a hanging one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final, NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.partition_history import at
from raftkafka.client.admin.transaction_types import AbortTransactionSpec, TransactionDescription
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.producers import ActiveProducer
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.topics import TRANSACTIONS_TOPIC

PARTITIONS_MAX: Final = 500
"""Per request."""
PRODUCERS_MAX: Final = 10_000
"""Per request."""
_OUTCOMES: Final = {"CompleteCommit": "commit", "CompleteAbort": "abort"}


@frozen
class OpenTransaction:
    """An open transaction. `transactional_id` and `description` are None where no coordinator knows the producer."""

    topic_partition: TopicPartition
    producer: ActiveProducer
    transactional_id: str | None = None
    description: TransactionDescription | None = None
    is_hidden: bool = False
    """A coordinator knows the producer, under an id that the user may not describe."""

    @property
    def start_offset(self) -> int:
        return self.producer.current_txn_start_offset

    @property
    def is_hanging(self) -> bool:
        """No coordinator will write a marker to the partition."""
        if self.is_hidden:
            return False
        return self.description is None or self.topic_partition not in self.description.topic_partitions

    @property
    def outcome(self) -> str | None:
        """How the coordinator ended the last transaction of this producer epoch: "commit", "abort", or None if unknown."""
        described = self.description
        if described is None or described.producer_epoch != self.producer.producer_epoch:
            return None
        return _OUTCOMES.get(described.state)

    @property
    def ending_command(self) -> str:
        """The command that ends the transaction if it hangs."""
        program = f"rk transaction {self.outcome or 'abort'}"
        return shell_command(program, partition=self.topic_partition, start_offset=self.start_offset)

    @property
    def abort_spec(self) -> AbortTransactionSpec:
        return AbortTransactionSpec(
            topic_partition=self.topic_partition,
            producer_id=self.producer.producer_id,
            producer_epoch=self.producer.producer_epoch,
            coordinator_epoch=self.producer.coordinator_epoch,
        )


class Findings(NamedTuple):
    """The result of a search for hanging transactions."""

    hanging: list[OpenTransaction]
    recent: list[OpenTransaction]
    """They hang too, but have written since the given time."""
    hidden: list[OpenTransaction]
    """They may or may not hang."""


async def search_hanging(admin: Admin, partitions: Iterable[TopicPartition], *, written_before_ms: int) -> Findings:
    """Raises as `open_transactions`."""
    found = await open_transactions(admin, partitions)
    hanging = [each for each in found if each.is_hanging]
    return Findings(
        hanging=[each for each in hanging if each.producer.last_timestamp < written_before_ms],
        recent=[each for each in hanging if each.producer.last_timestamp >= written_before_ms],
        hidden=[each for each in found if each.is_hidden],
    )


def check_visible(found: Iterable[OpenTransaction]) -> None:
    """Raises ApiError if one of these cannot be judged with the user's ACLs."""
    if (first := next((each for each in found if each.is_hidden), None)) is not None:
        raise ApiError(
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            f"the transaction from offset {first.start_offset} of {first.topic_partition} may be live: "
            "to judge or end it, this user needs DESCRIBE on its transactional id",
        )


async def open_transactions(
    admin: Admin,
    partitions: Iterable[TopicPartition],
    *,
    broker_id: int | None = None,
    written_before_ms: int | None = None,
) -> list[OpenTransaction]:
    """Return the open transactions of these partitions, sorted by partition and first offset.

    `broker_id` queries that broker's replicas instead of the leaders. `written_before_ms` selects transactions that
    have written nothing since that time.

    Raises:
        ApiError: a partition does not exist, or a coordinator is unavailable (its transactions would appear to hang).
    """
    wanted = list(dict.fromkeys(partitions))
    found = await _open_in(admin, wanted, broker_id)
    if written_before_ms is not None:
        found = {key: each for key, each in found.items() if each.last_timestamp < written_before_ms}
    return await _explained(admin, found, broker_id)


async def holding_back(admin: Admin, partition: TopicPartition) -> OpenTransaction | None:
    """The transaction with the first open offset, which is the last stable offset of the partition. Raises ApiError."""
    found = await _open_in(admin, [partition], None)
    if not found:
        return None
    first = min(found)
    explained = await _explained(admin, {first: found[first]}, None)
    return explained[0] if explained else None


async def _explained(
    admin: Admin, found: dict[tuple[TopicPartition, int], ActiveProducer], broker_id: int | None
) -> list[OpenTransaction]:
    """Add the coordinators' state to each transaction."""
    if not found:
        return []
    await _check_coordinators(admin)
    producers = sorted({each.producer_id for each in found.values()})
    listed = [
        each
        for at in range(0, len(producers), PRODUCERS_MAX)
        for each in await admin.list_transactions(producer_ids=producers[at : at + PRODUCERS_MAX])
    ]
    names = {each.producer_id: each.transactional_id for each in listed if each.transactional_id}
    hidden = {each.producer_id for each in listed if not each.transactional_id}
    descriptions = await describe_known(admin, names.values())
    known = [
        OpenTransaction(
            topic_partition=place,
            producer=producer,
            transactional_id=names.get(producer.producer_id),
            description=descriptions.get(names.get(producer.producer_id, "")),
            is_hidden=producer.producer_id in hidden,
        )
        for (place, _), producer in found.items()
    ]
    if suspects := {each.topic_partition for each in known if each.is_hanging}:
        # A transaction may be unknown only because it ended after the first query.
        still = await _open_in(admin, suspects, broker_id)
        known = [each for each in known if not each.is_hanging or (each.topic_partition, each.start_offset) in still]
    return sorted(known, key=lambda each: (each.topic_partition, each.start_offset))


async def all_partitions(
    admin: Admin, topics: Iterable[str] = (), *, broker_id: int | None = None
) -> list[TopicPartition]:
    """Return the partitions of these topics (default: all) that have a leader, or a replica on `broker_id` if given.

    Raises:
        ApiError: a topic does not exist.
    """
    return (await partitions_to_search(admin, topics, broker_id=broker_id))[0]


async def partitions_to_search(
    admin: Admin, topics: Iterable[str] = (), *, broker_id: int | None = None
) -> tuple[list[TopicPartition], list[TopicPartition]]:
    """The result of `all_partitions`, and the partitions that it omits because they have no leader."""
    names = list(dict.fromkeys(topics))
    described = (
        await admin.describe_topics(names)
        if names
        else await admin.known_topics(await admin.list_topics(include_internal=True))
    )
    rows = {TopicPartition(topic.name, each.partition): each for topic in described for each in topic.partitions}
    if broker_id is not None:
        return [place for place, each in rows.items() if broker_id in each.replica_nodes], []
    leaderless = [place for place, each in rows.items() if each.leader_id == NO_NODE]
    return [place for place, each in rows.items() if each.leader_id != NO_NODE], leaderless


async def _open_in(
    admin: Admin, partitions: Iterable[TopicPartition], broker_id: int | None
) -> dict[tuple[TopicPartition, int], ActiveProducer]:
    """Keyed by partition and first offset."""
    wanted = sorted(partitions)
    return {
        (place, each.current_txn_start_offset): each
        for at in range(0, len(wanted), PARTITIONS_MAX)
        for place, producers in (
            await admin.describe_producers(wanted[at : at + PARTITIONS_MAX], broker_id=broker_id)
        ).items()
        for each in producers
        if each.current_txn_start_offset >= 0
    }


async def _check_coordinators(admin: Admin) -> None:
    for topic in await admin.known_topics([TRANSACTIONS_TOPIC]):
        for each in topic.partitions:
            if each.leader_id == NO_NODE:
                raise ApiError(
                    ErrorCode.COORDINATOR_NOT_AVAILABLE,
                    f"{TRANSACTIONS_TOPIC}-{each.partition} has no leader, so not all transactions are known",
                )


async def describe_known(admin: Admin, names: Iterable[str]) -> dict[str, TransactionDescription]:
    """Describe transactional ids, omitting any that have expired."""
    wanted = list(names)
    try:
        return await admin.describe_transactions(wanted)
    except ApiError as error:
        if error.code is not ErrorCode.TRANSACTIONAL_ID_NOT_FOUND:
            raise
    if (half := len(wanted) // 2) == 0:
        return {}
    return await describe_known(admin, wanted[:half]) | await describe_known(admin, wanted[half:])


def why_held(found: OpenTransaction) -> Iterator[str]:
    """Explain why the last stable offset is stuck and how to release it."""
    producer, described, start = found.producer, found.description, found.start_offset
    wait = f"Consumers with read_committed wait at offset {start}:"
    if found.is_hidden:
        yield f"{wait} a transaction of producer {producer.producer_id} is open there. Its details need DESCRIBE on its transactional id."
        return
    if described is None or found.is_hanging:
        yield (
            f"{wait} a transaction of producer {producer.producer_id} is open there, and its last record was written at {at(producer.last_timestamp)}. "
            "No coordinator knows it, so it never times out."
        )
        yield f"To end it: {found.ending_command}"
        return
    name, started_ms = found.transactional_id, described.transaction_start_time_ms
    whose = f"{wait} the transaction of {name} (producer {producer.producer_id})"
    if described.state != "Ongoing" or started_ms is None:
        yield f"{whose} is decided, and coordinator {described.coordinator_id} is writing the outcome to its partitions."
        return
    yield f"{whose} has been open since {at(started_ms)} and times out at {at(started_ms + described.transaction_timeout_ms)}."
    yield f"To end it now: {shell_command('rk transaction abort', name)}"


def holder_document(found: OpenTransaction) -> dict[str, Any]:
    """Times in milliseconds since the epoch; null where no coordinator knows the transaction, or its id is hidden."""
    described = None if found.is_hanging else found.description
    started_ms = None if described is None else described.transaction_start_time_ms
    return {
        "start_offset": found.start_offset,
        "producer_id": found.producer.producer_id,
        "producer_epoch": found.producer.producer_epoch,
        "transactional_id": None if described is None else found.transactional_id,
        "state": None if described is None else described.state,
        "started": started_ms,
        "times_out": None if described is None or started_ms is None else started_ms + described.transaction_timeout_ms,
        "hanging": None if found.is_hidden else found.is_hanging,
    }
