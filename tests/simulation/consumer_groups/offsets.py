"""The thread of an application that commits and reads offsets. Some commits come from a zombie: work that began in an
earlier epoch and ends now.
"""

from __future__ import annotations

import asyncio
from collections import deque
from random import Random
from typing import Any, NamedTuple

from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartition,
    OffsetCommitTopic,
    OffsetFetch,
    OffsetFetchGroup,
)
from raftkafka.model.api.groups import KEY_TYPE_TRANSACTION
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.transactions import EndTxn, TxnOffsetCommit
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import Offset, PartitionIndex
from tests.simulation.consumer_groups.group import MOVED, Group, Link
from tests.simulation.consumer_groups.history import Commit, Holding, OffsetRead
from tests.simulation.consumer_groups.member import Member
from tests.simulation.consumer_groups.topics import LASTING, Subscription

E = ErrorCode
TRANSACTION_TIMEOUT_MS = 2_000


class Work(NamedTuple):
    holding: Holding
    epoch: int


class Committer:
    def __init__(self, member: Member, random: Random) -> None:
        self.member = member
        self.group = group = member.group
        self.random = random
        self._link = Link(group, random, kafka=member.kafka)
        self._transactions = Link(group, random, kafka=member.kafka, key=(member.label, KEY_TYPE_TRANSACTION))
        self._is_transactional = group.has_transactions and random.random() < 0.5
        self._producer: dict[str, Any] | None = None
        self._earlier: deque[Work] = deque(maxlen=8)

    async def run(self) -> None:
        """Until cancelled."""
        try:
            while True:
                await asyncio.sleep(self.random.uniform(0.1, 0.8))
                if self.group.is_calm:
                    return
                if (work := self._some_work()) is not None:
                    await (self._commit_in_transaction(work) if self._is_transactional else self._commit(work))
        finally:
            self._link.close()
            self._transactions.close()

    def _some_work(self) -> Work | None:
        member, name_of = self.member, self.group.topics.name_of
        places = sorted(each for each in member.owned & member.held.keys() if name_of(each.topic_id) in LASTING)
        if self._earlier and self._earlier[-1].epoch > member.epoch:
            self._earlier.clear()  # the group has changed its protocol while it was empty, and reuses its epochs
        if places:
            self._earlier.append(Work(member.held[self.random.choice(places)], member.epoch))
        if self._earlier and self.random.random() < 0.4:
            return self.random.choice(self._earlier)
        return self._earlier[-1] if places else None

    async def _commit(self, work: Work) -> None:
        commit = await self._send(work, OffsetCommit)
        if commit.code is E.NONE:
            commit.visible_at = commit.answered_at

    async def _commit_in_transaction(self, work: Work) -> None:
        """After any error, the producer starts anew, which aborts its transaction unless that is decided."""
        name = self.member.label
        producer, self._producer = self._producer, None
        if producer is None:
            request = InitProducerId(transactional_id=name, transaction_timeout_ms=TRANSACTION_TIMEOUT_MS)
            if (producer := await self._ask_for_producer(request)) is None:
                return
        commit = await self._send(work, TxnOffsetCommit, is_aborted=True, **producer)
        if commit.code is E.NONE:
            commit.is_aborted = self.random.random() < 0.2
            self._producer = await self._ask_for_producer(EndTxn(committed=not commit.is_aborted, **producer))
            if self._producer is not None and not commit.is_aborted:
                commit.visible_at = self.group.now
                self.group.actions["transactions committed"] += 1

    async def _ask_for_producer(self, request: InitProducerId | EndTxn) -> dict[str, Any] | None:
        response = await self._transactions.ask(request)
        if response is None or response.error_code is not E.NONE:
            await self._transactions.look_again()
            return None
        return {
            "transactional_id": request.transactional_id,
            "producer_id": response.producer_id,
            "producer_epoch": response.producer_epoch,
            "transaction_version": 2,
        }

    async def _send(self, work: Work, kind: Any, *, is_aborted: bool = False, **more: Any) -> Commit:
        group, member, (holding, epoch) = self.group, self.member, work
        await self._link.find()
        commit = Commit(
            holding=holding,
            epoch=epoch,
            offset=next(group.offsets),
            sent_at=group.now,
            is_aborted=is_aborted,
        )
        is_newest = epoch == member.epoch and holding.stint.member_id == member.member_id
        group.history.commits.append(commit)
        row = OffsetCommitPartition(
            partition=PartitionIndex(holding.place.partition), committed_offset=Offset(commit.offset)
        )
        request = kind(
            group_id=group.group_id,
            generation_id=epoch,
            member_id=holding.stint.member_id,
            group_instance_id=member.instance_id,
            topics=(OffsetCommitTopic(name=group.topics.name_of(holding.place.topic_id), partitions=(row,)),),
            **more,
        )
        response = await self._link.ask(request)
        if response is not None:
            commit.code, commit.answered_at = response.topics[0].partitions[0].error_code, group.now
            commit.may_be_refused = member.is_classic or member.is_leaving
            commit.may_be_current = is_newest and holding.released_at <= group.now
            member.tell(f"commits {commit.offset} in epoch {epoch}: {commit.code.name}")
            age = "current" if is_newest else "old"
            group.actions[f"commits with {age} epochs, {'accepted' if commit.code is E.NONE else 'not accepted'}"] += 1
            if commit.code is E.UNKNOWN_SERVER_ERROR:
                group.history.unexpected.append(f"{member.label} commits {commit.offset}: {commit.code.name}")
            if commit.code in MOVED:
                await self._link.look_again()
        return commit


async def read_offsets(group: Group, link: Link) -> bool:
    """Note the offsets that no open transaction may replace. Return whether those are all."""
    await link.find()
    asked_at = group.now
    places = group.topics.places(Subscription(LASTING))
    response = await link.ask(OffsetFetch(groups=(OffsetFetchGroup(group_id=group.group_id),), require_stable=True))
    if response is None:
        return False
    [found] = response.groups
    if found.error_code is not E.NONE:
        await link.look_again()
        return False
    rows = {(topic.name, row.partition): row for topic in found.topics for row in topic.partitions}
    for place in places:
        row = rows.get((group.topics.name_of(place.topic_id), place.partition))
        if row is None or row.error_code is E.NONE:
            group.history.reads.append(OffsetRead(asked_at, group.now, place, row.committed_offset if row else -1))
    return all(row.error_code is E.NONE for row in rows.values())
