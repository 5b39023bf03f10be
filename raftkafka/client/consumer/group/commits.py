"""Commits and fetches group offsets.

Invariant: a consumer sends one commit at a time, so a retry never overwrites a later commit.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Iterable, Mapping
from typing import Final

from raftkafka.client.consumer.group.coordinator import LATER, Coordinator
from raftkafka.client.consumer.group.errors import CommitFailedError, RebalanceInProgressError
from raftkafka.client.consumer.group.member import OUT, Identity, Membership
from raftkafka.client.consumer.group.pending_commit import PendingCommit
from raftkafka.client.offsets import ROWS_MAX
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import OffsetAndMetadata, TopicPartition, TransactionalWriter
from raftkafka.model.api import committed_offsets as api
from raftkafka.model.api.transactions import TxnOffsetCommit, TxnOffsetCommitResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import NO_TOPIC_ID, GroupId, LeaderEpoch, Offset, PartitionIndex, TopicId

_LATER_IN_TRANSACTION: Final = LATER | {ErrorCode.CONCURRENT_TRANSACTIONS}


class Commits:
    def __init__(
        self, *, coordinator: Coordinator, group_id: GroupId, membership: Membership, outputs: Outputs
    ) -> None:
        self._outputs = outputs
        self._coordinator = coordinator
        self._group_id = group_id
        self._membership = membership
        self._one_at_a_time = asyncio.Lock()
        self.members_only = False
        """A subscribed consumer must commit only as a member: an empty group accepts commits from non-members."""

    async def commit(
        self, pending: PendingCommit, *, timeout_s: float, writer: TransactionalWriter | None = None
    ) -> bool:
        """Commit offsets; return once they are as durable as records written with acks=all. False if none were sent.

        With `writer`, they take effect when its transaction commits (KIP-447), and the caller then tells `pending`.
        The commit first waits for the records that the reader has sent.

        Raises:
            CommitFailedError, RebalanceInProgressError, FencedInstanceIdError: the membership has changed.
            RecordsLostError: records that the reader has sent have failed.
            ApiError: the commit is refused (OFFSET_METADATA_TOO_LARGE, ...), or its outcome is unknown
                (REQUEST_TIMED_OUT).
        """
        if not pending.choices:
            return False
        async with self._one_at_a_time:
            # All retries use this identity: the offsets must not be committed under a later generation.
            sent_as = self._membership.identity
            if self.members_only and sent_as.generation < 0:
                text = f"not a member of group {self._group_id!r} now: nothing was committed; the next poll joins"
                raise CommitFailedError(ErrorCode.UNKNOWN_MEMBER_ID, text)
            await self._confirm_outputs(pending, timeout_s)
            if not (topics := offset_topics(pending.offsets(), pending.topic_ids)):
                return False
            response: api.OffsetCommitResponse | TxnOffsetCommitResponse
            if writer is None:
                request = api.OffsetCommit(
                    group_id=self._group_id,
                    generation_id=sent_as.generation,
                    member_id=sent_as.member_id,
                    group_instance_id=sent_as.group_instance_id,
                    topics=topics,
                )
                pending.sent()
                response = await self._coordinator.ask_until(request, _commit_code, timeout_s=timeout_s)
                pending.answered(_refusals(response))
            else:
                response = await self._coordinator.ask_until(
                    self._in_transaction(writer, sent_as, topics),
                    _commit_code,
                    timeout_s=timeout_s,
                    later=_LATER_IN_TRANSACTION,
                )
        code = _commit_code(response)
        if code is not ErrorCode.NONE:
            raise self._refusal(sent_as, code, response)
        return True

    async def _confirm_outputs(self, pending: PendingCommit, timeout_s: float) -> None:
        try:
            async with asyncio.timeout(timeout_s):
                await self._outputs.flush_outside_transactions()
        except TimeoutError:
            text = "not committed: records that were sent before the commit are not acknowledged yet"
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, text) from None
        pending.check_outputs()

    def _in_transaction(
        self, writer: TransactionalWriter, sent_as: Identity, topics: tuple[api.OffsetCommitTopic, ...]
    ) -> TxnOffsetCommit:
        return TxnOffsetCommit(
            transactional_id=writer.transactional_id,
            producer_id=writer.producer_id,
            producer_epoch=writer.producer_epoch,
            group_id=self._group_id,
            generation_id=sent_as.generation,
            member_id=sent_as.member_id,
            group_instance_id=sent_as.group_instance_id,
            topics=topics,
            transaction_version=EPOCH_PER_TRANSACTION,
        )

    def _refusal(
        self, sent_as: Identity, code: ErrorCode, response: api.OffsetCommitResponse | TxnOffsetCommitResponse
    ) -> ApiError:
        membership = self._membership
        if code is ErrorCode.FENCED_INSTANCE_ID:
            return membership.fenced()
        if code in (ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.STALE_MEMBER_EPOCH) or (
            code in OUT
            and sent_as.generation >= 0
            and (membership.joining or membership.identity.generation > sent_as.generation)
        ):
            if not membership.joining and sent_as == membership.identity:
                membership.ask_to_rejoin("a commit failed during a rebalance")
            text = f"group {self._group_id!r} is rebalancing: nothing was committed; poll, and commit again"
            return RebalanceInProgressError(code, text)
        if code not in OUT:
            return ApiError(code, f"not committed: {_refused(response)}")
        if sent_as.generation < 0:
            return CommitFailedError(code, f"group {self._group_id!r} has members: only they may commit")
        membership.lose(sent_as, code)
        return CommitFailedError(
            code,
            f"group {self._group_id!r} has rebalanced without this consumer ({code.name}): nothing was committed; the time between "
            "polls was longer than max_poll_interval_ms, or no heartbeat arrived within session_timeout_ms",
        )

    async def committed(
        self, partitions: Iterable[TopicPartition], *, timeout_s: float
    ) -> dict[TopicPartition, OffsetAndMetadata | None]:
        """Return each committed offset, or None. Waits for pending transactional commits (KIP-447). Raises ApiError."""
        wanted = list(dict.fromkeys(partitions))
        if not wanted:
            return {}
        topics = fetched_topics(wanted)
        return dict.fromkeys(wanted) | await fetch_committed(
            self._coordinator, self._group_id, topics, timeout_s=timeout_s, require_stable=True
        )


async def fetch_committed(
    coordinator: Coordinator,
    group_id: GroupId,
    topics: tuple[api.OffsetFetchTopic, ...] | None,
    *,
    timeout_s: float,
    require_stable: bool = False,
    include_negative: bool = False,
) -> dict[TopicPartition, OffsetAndMetadata]:
    """Return the committed offsets of these partitions, or of all for None. A negative one counts as none. Raises ApiError."""
    request = api.OffsetFetch(
        groups=(api.OffsetFetchGroup(group_id=group_id, topics=topics),), require_stable=require_stable
    )
    response = await coordinator.ask_until(request, _fetch_code, timeout_s=timeout_s)
    code = _fetch_code(response)
    if code is not ErrorCode.NONE:
        raise ApiError(code, f"the committed offsets of group {group_id!r}")
    found: dict[TopicPartition, OffsetAndMetadata] = {}
    rows = ((topic.name, each) for group in response.groups for topic in group.topics for each in topic.partitions)
    for count, (name, each) in enumerate(rows, 1):
        if count % ROWS_MAX == 0:
            await sleep(0)
        if each.committed_offset >= 0 or include_negative:
            place = OffsetAndMetadata(each.committed_offset, each.metadata or "", each.committed_leader_epoch)
            found[TopicPartition(name, each.partition)] = place
    return found


def fetched_topics(partitions: Iterable[TopicPartition]) -> tuple[api.OffsetFetchTopic, ...]:
    return tuple(
        api.OffsetFetchTopic(name=name, partitions=tuple(PartitionIndex(each) for each in numbers))
        for name, numbers in _by_topic(partitions).items()
    )


def offset_topics(
    offsets: Mapping[TopicPartition, OffsetAndMetadata], topic_ids: Mapping[str, TopicId] | None = None
) -> tuple[api.OffsetCommitTopic, ...]:
    return tuple(
        api.OffsetCommitTopic(
            name=name,
            topic_id=(topic_ids or {}).get(name, NO_TOPIC_ID),
            partitions=tuple(
                api.OffsetCommitPartition(
                    partition=PartitionIndex(number),
                    committed_offset=Offset(place.offset),
                    committed_leader_epoch=LeaderEpoch(place.leader_epoch),
                    committed_metadata=place.metadata,
                )
                for number in numbers
                for place in (offsets[TopicPartition(name, number)],)
            ),
        )
        for name, numbers in _by_topic(offsets).items()
    )


def _by_topic(partitions: Iterable[TopicPartition]) -> dict[str, list[int]]:
    topics: dict[str, list[int]] = {}
    for topic, partition in partitions:
        topics.setdefault(topic, []).append(partition)
    return topics


def _commit_code(response: api.OffsetCommitResponse | TxnOffsetCommitResponse) -> ErrorCode:
    """The overall result: the first permanent error, otherwise the first retriable one."""
    codes = [each.error_code for topic in response.topics for each in topic.partitions]
    refusals = [code for code in codes if code is not ErrorCode.NONE]
    return next((code for code in refusals if code not in LATER), refusals[0] if refusals else ErrorCode.NONE)


def _refusals(response: api.OffsetCommitResponse | TxnOffsetCommitResponse) -> dict[TopicPartition, ErrorCode]:
    return {
        TopicPartition(topic.name, each.partition): each.error_code
        for topic in response.topics
        for each in topic.partitions
        if each.error_code is not ErrorCode.NONE
    }


def _refused(response: api.OffsetCommitResponse | TxnOffsetCommitResponse) -> str:
    return ", ".join(f"{topic}-{number}: {code.name}" for (topic, number), code in _refusals(response).items())


def _fetch_code(response: api.OffsetFetchResponse) -> ErrorCode:
    codes = [code for group in response.groups for code in _fetch_codes(group) if code is not ErrorCode.NONE]
    # Retry: an open transaction ends eventually.
    codes = [ErrorCode.REQUEST_TIMED_OUT if code is ErrorCode.UNSTABLE_OFFSET_COMMIT else code for code in codes]
    return next((code for code in codes if code not in LATER), codes[0] if codes else ErrorCode.NONE)


def _fetch_codes(group: api.OffsetFetchGroupResponse) -> list[ErrorCode]:
    return [group.error_code, *(each.error_code for topic in group.topics for each in topic.partitions)]
