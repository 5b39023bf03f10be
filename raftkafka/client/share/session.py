"""The share session of a member on one broker: its connection, its epochs and its requests. Layer 3.

Acknowledgements travel in the next fetch if there is one soon. Otherwise they get a request of their own, which also ends
a waiting fetch. Invariant: the session lives on one connection, and the end of that connection loses all its records.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection
from functools import partial
from math import inf
from random import Random
from typing import Final

from raftkafka.client.connection.awaited_answers import AwaitedAnswers
from raftkafka.client.connection.pool import Channel
from raftkafka.client.connection.router import Router
from raftkafka.client.share.errors import AcknowledgementFailure
from raftkafka.client.share.holdings import Holdings, Parcels
from raftkafka.client.share.lots import Lot
from raftkafka.client.share.settings import ShareSettings
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Response
from raftkafka.model.api.share_fetch import (
    CLOSE_EPOCH,
    OPEN_EPOCH,
    RECORD_LIMIT,
    ShareAcknowledge,
    ShareAcknowledgeResponse,
    ShareFetch,
    ShareFetchPartitionResponse,
    ShareFetchResponse,
    SharePartitionRow,
)
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.fields import INT32_MAX
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import MemberId, NodeId, PartitionIndex, TopicIdPartition

_log = logging.getLogger("raftkafka.client")

PURPOSE: Final = "share"
LINGER_S: Final = 0.01
"""How long acknowledgements wait for a fetch that can carry them."""
IN_FLIGHT_MAX: Final = 16
"""Renewals go on while earlier responses wait for a new coordinator."""
_WARNED_AT: Final = 5


class Sent:
    """A request in flight. `fetched` names the partitions of a fetch, and is None for other requests."""

    __slots__ = ("channel", "fetched", "node", "parcels")

    def __init__(
        self, node: NodeId, channel: Channel, parcels: Parcels, fetched: dict[TopicIdPartition, TopicPartition] | None
    ) -> None:
        self.node = node
        self.channel = channel
        self.parcels = parcels
        self.fetched = fetched


@frozen
class Surroundings:
    """What the sessions of one member share. `wake` asks for the next `step`, and `moved` follows a new leader."""

    router: Router
    settings: ShareSettings
    member_id: MemberId
    random: Random
    awaited: AwaitedAnswers[Sent]
    wake: Callable[[], None]
    moved: Callable[[], None]
    received: Callable[[Lot], None]
    failed: Callable[[AcknowledgementFailure], None]
    refused: Callable[[ApiError], None]


class ShareSession:
    """The owner replaces `partitions` with those that the member should read here. `is_dry`: the last fetch got nothing."""

    def __init__(self, node: NodeId, surroundings: Surroundings) -> None:
        self.partitions: dict[TopicIdPartition, TopicPartition] = {}
        self.holdings = Holdings(max_hold_s=surroundings.settings.max_hold_ms / 1000, failed=surroundings.failed)
        self.fetch: Sent | None = None
        self.is_dry = True
        self._node = node
        self._surroundings = surroundings
        self._loop = asyncio.get_running_loop()
        self._channel: Channel | None = None
        self._is_dialling = False
        self._epoch = OPEN_EPOCH
        self._known: Collection[TopicIdPartition] = ()
        """The partitions that the broker has in the session."""
        self._in_flight: list[Sent] = []
        self._failures = 0
        self._not_before = 0.0
        self._acknowledge_at = inf

    # Requests

    def step(self, now: float, wanted: int, *, is_urgent: bool, ends_fetch: bool) -> float:
        """Send what is due, and ask for `wanted` records. Returns the time of the next step, unless something happens.

        With `is_urgent`, acknowledgements and their responses wait for nothing.
        """
        holdings = self.holdings
        due = holdings.tend(now)
        wanted = wanted if self.partitions and self.fetch is None else 0
        has_news = holdings.has_unsent or holdings.renew_at <= now
        self._acknowledge_at = min(self._acknowledge_at, now + LINGER_S) if holdings.has_unsent else inf
        if not (wanted or has_news or self.fetch is not None):
            return min(due, holdings.renew_at)
        if now < self._not_before:
            return min(due, self._not_before)
        if not self._is_connected() or (self._epoch == OPEN_EPOCH and self._in_flight):
            return due
        if self._epoch == OPEN_EPOCH:
            self._fetch(0 if has_news else wanted, {})
            wanted = 0
        if holdings.renew_at <= now and len(self._in_flight) < IN_FLIGHT_MAX:
            if holdings.has_unsent:  # they wait behind a slow response, and their locks are not renewed
                self._acknowledge(holdings.take_acknowledgements())
            if renewals := holdings.take_renewals(now):
                self._acknowledge(renewals, renews=True)
        is_free = all(each is self.fetch for each in self._in_flight)
        if holdings.has_unsent and is_free and (is_urgent or (now >= self._acknowledge_at and not wanted)):
            self._acknowledge(holdings.take_acknowledgements())
        elif self.fetch is not None and is_free and (ends_fetch or (is_urgent and self.fetch.parcels)):
            self._acknowledge({})
        if wanted:
            self._fetch(wanted, holdings.take_acknowledgements() if holdings.has_unsent and not is_urgent else {})
        if not holdings.has_unsent:
            self._acknowledge_at = inf
        # What is overdue waits for a response.
        return min([due, *[at for at in (holdings.renew_at, self._acknowledge_at) if at > now]])

    def _is_connected(self) -> bool:
        if self._channel is None and not self._is_dialling:
            self._channel = self._surroundings.router.live_channel(self._node, purpose=PURPOSE)
            if self._channel is not None:
                self._channel.on_close.append(self._disconnected)
            else:
                self._is_dialling = True
                self._surroundings.router.dial(self._node, purpose=PURPOSE, on_done=self._dialled)
        return self._channel is not None

    def _dialled(self, error: RaftKafkaError | None) -> None:
        self._is_dialling = False
        if error is not None:
            self._back_off()
        self._surroundings.wake()

    def _fetch(self, max_records: int, parcels: Parcels) -> None:
        settings, partitions, known = self._surroundings.settings, self.partitions, self._known
        added = () if known is partitions else [key for key in partitions if key not in known and key not in parcels]
        # An acknowledgement adds its partition to the session.
        gone = [key for key in {*parcels, *(() if known is partitions else known)} if key not in partitions]
        self._known = partitions
        request = ShareFetch(
            group_id=settings.group_id,
            member_id=self._surroundings.member_id,
            session_epoch=self._epoch,
            max_wait_ms=settings.fetch_max_wait_ms,
            min_bytes=settings.fetch_min_bytes,
            max_bytes=settings.fetch_max_bytes,
            max_records=max_records,
            acquire_mode=RECORD_LIMIT,
            partitions=(*[parcel.row(key) for key, parcel in parcels.items()], *map(_row, added)),
            forgotten=tuple(map(_row, gone)),
        )
        self._send(request, parcels, partitions)

    def _acknowledge(self, parcels: Parcels, *, renews: bool = False) -> None:
        request = ShareAcknowledge(
            group_id=self._surroundings.settings.group_id,
            member_id=self._surroundings.member_id,
            session_epoch=self._epoch,
            is_renew_ack=renews,
            partitions=tuple([parcel.row(key) for key, parcel in parcels.items()]),
        )
        self._send(request, parcels, None)

    def _send(
        self,
        request: ShareFetch | ShareAcknowledge,
        parcels: Parcels,
        fetched: dict[TopicIdPartition, TopicPartition] | None,
    ) -> None:
        assert self._channel is not None, "its end resets the session"
        settings, sent = self._surroundings.settings, Sent(self._node, self._channel, parcels, fetched)
        wait_s = 0.0 if fetched is None else settings.fetch_max_wait_ms / 1000
        self.fetch = self.fetch if fetched is None else sent
        self._epoch = self._epoch % INT32_MAX + 1
        self._in_flight.append(sent)
        self._surroundings.awaited.add(sent, due_s=wait_s)
        timeout_s = settings.request_timeout_s + wait_s
        self._channel.ask(request, timeout_s=timeout_s, on_answer=partial(self._answered, sent))

    async def close(self) -> None:
        """End the session, which releases the records that are left. The end of the connection would do so later."""
        if self._channel is not None and self._epoch != OPEN_EPOCH:
            settings = self._surroundings.settings
            request = ShareAcknowledge(
                group_id=settings.group_id, member_id=self._surroundings.member_id, session_epoch=CLOSE_EPOCH
            )
            try:
                await self._channel.request(request, timeout_s=settings.request_timeout_s)
            except RaftKafkaError as error:
                _log.debug("group %s: the share session was not closed: %s", settings.group_id, error)

    # Responses

    def _answered(self, sent: Sent, answer: Response | RaftKafkaError) -> None:
        self._in_flight.remove(sent)
        self._surroundings.awaited.discard(sent)
        if sent is self.fetch:
            self.fetch, self.is_dry = None, True
        if isinstance(answer, ApiError):
            self._refused(sent, answer)
        elif not isinstance(answer, ShareFetchResponse | ShareAcknowledgeResponse):
            self._settle_all(
                sent, ApiError(ErrorCode.NETWORK_EXCEPTION, f"node {self._node} did not respond: {answer}")
            )
            sent.channel.abort()
        elif answer.error_code is not ErrorCode.NONE:
            self._refused(sent, ApiError(answer.error_code, answer.error_message or ""))
        else:
            self._failures = 0
            self._take(sent, answer)
        self._surroundings.wake()

    def _refused(self, sent: Sent, error: ApiError) -> None:
        """The broker has applied nothing. A member that opens a new session keeps the records that it still holds."""
        self._epoch, self._known = OPEN_EPOCH, ()
        self._back_off()
        if error.code.retriable:
            if self._failures == _WARNED_AT:
                text = "group %s: node %d keeps refusing this consumer: %s"
                _log.warning(text, self._surroundings.settings.group_id, self._node, error)
            for parcel in sent.parcels.values():
                self.holdings.put_back(parcel)
        else:
            self._settle_all(sent, error)
            self._surroundings.refused(error)

    def _settle_all(self, sent: Sent, error: ApiError) -> None:
        for parcel in sent.parcels.values():
            self.holdings.settle(parcel, error, 0.0, self._loop.time())

    def _disconnected(self, channel: Channel) -> None:
        self._channel, self._epoch, self._known = None, OPEN_EPOCH, ()
        self.holdings.lose(ApiError(ErrorCode.NETWORK_EXCEPTION, f"the connection to node {self._node} has ended"))
        self._back_off()
        self._surroundings.wake()

    def _back_off(self) -> None:
        self._failures += 1
        self._pause(self._surroundings.settings.backoff.delay_s(self._failures, self._surroundings.random))

    def _pause(self, seconds: float) -> None:
        self._not_before = max(self._not_before, self._loop.time() + seconds)

    def _take(self, sent: Sent, answer: ShareFetchResponse | ShareAcknowledgeResponse) -> None:
        now, lock_s, surroundings = self._loop.time(), answer.lock_timeout_ms / 1000, self._surroundings
        if answer.throttle_time_ms:
            self._pause(answer.throttle_time_ms / 1000)  # the broker mutes a throttled connection (KIP-219)
        for row in answer.partitions:
            key = TopicIdPartition(row.topic_id, PartitionIndex(row.partition))
            code, message = row.error_code, row.error_message
            if isinstance(row, ShareFetchPartitionResponse):
                code, message = row.acknowledge_error_code, row.acknowledge_error_message
            if (parcel := sent.parcels.pop(key, None)) is not None:
                self.holdings.settle(parcel, ApiError(code, message or "") if code else None, lock_s, now)
            if isinstance(row, ShareFetchPartitionResponse) and (name := (sent.fetched or {}).get(key)) is not None:
                self._take_records(row, Lot(key, name, lock_s, now))
            if (code.retriable or row.error_code.retriable) and surroundings.router.hint(
                *key, row.current_leader, row.current_leader_epoch
            ):
                surroundings.moved()
        if sent.parcels:
            self._settle_all(sent, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, "the response lacks the partition"))

    def _take_records(self, row: ShareFetchPartitionResponse, lot: Lot) -> None:
        settings = self._surroundings.settings
        if row.error_code is not ErrorCode.NONE:
            self._pause(settings.backoff.first_s)  # it does not grow: the session's other partitions may be fine
            if not row.error_code.retriable:
                self._surroundings.refused(
                    ApiError(row.error_code, f"{lot.topic_partition}: {row.error_message or ''}")
                )
        elif row.acquired:
            self.is_dry = False
            lot.fill(row, check_crcs=settings.check_crcs)
            if lot.damage is not None:
                _log.error("%s: releasing records that cannot be read: %s", lot.topic_partition, lot.damage)
            self.holdings.add(lot)
            self._surroundings.received(lot)


def _row(key: TopicIdPartition) -> SharePartitionRow:
    return SharePartitionRow(topic_id=key.topic_id, partition=key.partition)
