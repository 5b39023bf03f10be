"""Serves the table of an OffsetCommit or a TxnOffsetCommit: admit, check each row, ask the group, append, and wait.

Invariants: nothing pauses between the append and the last look at the topics, the group and the transaction. Every way
through this module ends in the table's `finish`, at once or after a wait. See docs/design/coordinators.md.
"""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final, Protocol

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.log import Encoded
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.groups.shard import BRIEF_PARTS_MAX, GroupShard
from raftkafka.coordinators.rules.groups import commits
from raftkafka.coordinators.rules.groups.ids import check_group_id
from raftkafka.metadata.decide.restoring_topics import is_restoring
from raftkafka.metadata.image import Image
from raftkafka.model.api.committed_offsets import OffsetCommitResponse
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.commit_table import CommitTable, CommitTopic, Stage
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import NO_TOPIC_ID, GenerationId, GroupId, TimestampMs
from raftkafka.model.slices import sliced_rows
from raftkafka.ports.clock import Clock

_PART_COST: Final = 16 << 10
"""A topic or a row takes about as long as appending so many bytes."""
_FOR_GROUP_CLIENTS: Final = {
    ErrorCode.NOT_ENOUGH_REPLICAS: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.NOT_LEADER_OR_FOLLOWER: ErrorCode.NOT_COORDINATOR,
}
"""The retriable errors of Produce, and those that make a group's client do the same."""

_Checked = tuple[Encoded, Image]
"""The encoded records of a table, and the image that they rest on."""


class Rights(Protocol):
    """Implemented by `authorization.commits.CommitRights`."""

    def has_granted(self, context: RequestContext, table: CommitTable) -> bool: ...

    def is_undecided(self, context: RequestContext) -> bool: ...

    async def wait_until_decided(self, context: RequestContext) -> None: ...

    def admit(self, context: RequestContext, table: CommitTable) -> bool: ...


class Verifies(Protocol):
    """Implemented by `transactions.verifying.Verifier`."""

    def admit_at_once(self, partitions: Sequence[Partition], name: str, producer: tuple[int, int], /) -> bool: ...

    async def admit(
        self, partitions: Sequence[Partition], name: str, producer: tuple[int, int], /, *, adds: bool
    ) -> ErrorCode: ...

    def dismiss(self, partitions: Sequence[Partition], producer_id: int, /) -> None: ...


class Committing:
    """The commits of one node. `rights` is None without an authorizer. `holds_commit` is that of `Readiness`."""

    def __init__(
        self,
        *,
        coordinator: GroupCoordinator,
        store: MetadataStore,
        clock: Clock,
        verifier: Verifies,
        rights: Rights | None,
        holds_commit: Callable[[GenerationId], bool],
    ) -> None:
        self._coordinator = coordinator
        self._metadata_max_bytes = coordinator.parts.settings.offset_metadata_max_bytes
        self._store = store
        self._clock = clock
        self._verifier = verifier
        self._rights = rights
        self._holds_commit = holds_commit

    def locate(self, table: CommitTable) -> None:
        """Find the group's shard. It has no effect on the node."""
        table.shard = self._coordinator.serving(table.group_id)
        if table.shard is None or self._holds_commit(table.generation_id):
            table.may_be_held = True

    def serve(self, context: RequestContext, table: CommitTable) -> bool:
        """Give each row its result, now or later. May pause.

        False if the request must be served where it may pause. It has then had no effect.
        """
        if not table.may_pause and table.parts > BRIEF_PARTS_MAX:
            return False
        table.cost = _PART_COST * table.parts
        rights = self._rights
        if rights is not None and not context.is_node and not rights.has_granted(context, table):
            if not table.may_pause:
                return False
            if rights.is_undecided(context):
                # A copy, because later requests change the context of the connection.
                _continue_in_task(table, self._serve_once_decided(rights, replace(context), table))
                return True
            if not rights.admit(context, table):
                return True
        try:
            self._commit(table)
        except ApiError as error:
            table.refuse(error.code, Stage.ADMITTED)
        return True

    async def _serve_once_decided(self, rights: Rights, context: RequestContext, table: CommitTable) -> None:
        try:
            await rights.wait_until_decided(context)
        except ApiError as error:
            table.failure = error
            table.refuse(error.code, Stage.ADMITTED)
        else:
            table.may_pause = True
            await in_slices(self.serve, context, table)

    def _commit(self, table: CommitTable) -> None:
        """May pause. Raises ApiError for the group's id, and as `GroupCoordinator.shard_of`."""
        transaction = table.transaction
        check_group_id(table.group_id, may_be_empty=transaction is None)
        encoded, image = self._check(table)
        if not table.reaches_group:
            table.finish()
        elif transaction is None:
            self._shard_of(table).commit(table, encoded)
        elif not self._commit_if_verified_at_once(table, transaction, encoded):
            _continue_in_task(table, self._verify_and_commit(table, transaction, (encoded, image)))

    def _shard_of(self, table: CommitTable) -> GroupShard:
        """What `locate` has found holds only until a pause."""
        shard: GroupShard | None = table.shard
        return self._coordinator.shard_of(table.group_id) if shard is None or table.may_pause else shard

    def _check(self, table: CommitTable) -> _Checked:
        """Check the rows and encode their records, until no pause has changed their topics."""
        while True:
            shard, image = self._shard_of(table), self._store.image
            is_outdated = shard.outdated_commits(table)
            for topic in sliced_rows(table.topics):
                _look_up(topic, image, shard, table.group_id)
            now_ms = self._clock.now_ms() if table.may_pause else TimestampMs(table.now_ms)
            commits.check_rows(table, self._metadata_max_bytes, now_ms, is_outdated)
            encoded = shard.log.encoded(table.records)
            if image is self._store.image or self._has_same_topics(table, image):
                return encoded, image

    def _has_same_topics(self, table: CommitTable, image: Image) -> bool:
        """An offset of a topic that was deleted meanwhile could replace one of a new topic of its name."""
        then, now = image.topic_ids, self._store.image.topic_ids
        return then is now or all(then.get(each.name) == now.get(each.name) for each in table.topics)

    # In a transaction

    def _commit_if_verified_at_once(self, table: CommitTable, transaction: TxnOffsetCommit, encoded: Encoded) -> bool:
        shard, producer = self._shard_of(table), (transaction.producer_id, transaction.producer_epoch)
        places = [shard.log.partition]
        if not self._verifier.admit_at_once(places, transaction.transactional_id, producer):
            return False
        try:
            shard.commit(table, encoded)
        finally:
            self._verifier.dismiss(places, transaction.producer_id)
        return True

    async def _verify_and_commit(self, table: CommitTable, transaction: TxnOffsetCommit, checked: _Checked) -> None:
        try:
            while not await self._commit_once_verified(table, transaction, checked):
                checked = await in_slices(self._check, table)
        except ApiError as error:
            table.refuse(error.code, Stage.ADMITTED)

    async def _commit_once_verified(self, table: CommitTable, transaction: TxnOffsetCommit, checked: _Checked) -> bool:
        """False if topics have changed meanwhile."""
        if not table.reaches_group:
            table.finish()  # all of its topics were deleted
            return True
        encoded, image = checked
        places, producer = [self._shard_of(table).log.partition], (transaction.producer_id, transaction.producer_epoch)
        adds = transaction.transaction_version >= EPOCH_PER_TRANSACTION
        if code := await self._verifier.admit(places, transaction.transactional_id, producer, adds=adds):
            table.refuse(_FOR_GROUP_CLIENTS.get(code, code), Stage.FOUND)
            return True
        try:
            if not self._has_same_topics(table, image):
                return False
            self._shard_of(table).commit(table, encoded)
            return True
        finally:
            self._verifier.dismiss(places, transaction.producer_id)


def _look_up(topic: CommitTopic, image: Image, shard: GroupShard, group_id: GroupId) -> None:
    found = image.topic_by_name(topic.name)
    if found is None:
        topic.found_id, topic.partition_count = NO_TOPIC_ID, 0
        return
    topic.found_id, topic.known_partitions = found.topic_id, shard.known_partitions(group_id, found)
    topic.partition_count = 0 if is_restoring(found) else len(found.partitions)


def _continue_in_task(table: CommitTable, rest: Coroutine[Any, Any, None]) -> None:
    """The task has effects, so a client that leaves does not interrupt it."""
    table.is_waiting = True
    table.task = task = asyncio.ensure_future(rest)
    task.add_done_callback(partial(_end_if_failed, table))


def _end_if_failed(table: CommitTable, task: asyncio.Future[None]) -> None:
    if task.cancelled():
        table.refuse(ErrorCode.COORDINATOR_NOT_AVAILABLE, Stage.ADMITTED)  # the node stops
    elif (error := task.exception()) is not None:
        table.failure = error
        table.refuse(ErrorCode.UNKNOWN_SERVER_ERROR, Stage.ADMITTED)


def outcome_of(table: CommitTable) -> OffsetCommitResponse | Pending[OffsetCommitResponse]:
    """The response to a served table, as an object. May pause."""
    if not table.is_waiting:
        return table.response()
    # The response is built in the slices of the caller that takes it.
    pending = Pending[OffsetCommitResponse](on_cancel=table.cancel).map(lambda _: table.response())
    table.on_done = partial(pending.set_result, OffsetCommitResponse(topics=()))
    return pending
