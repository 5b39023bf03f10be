"""The share session of a member on one broker: its epochs, its requests and their responses. Pure.

Verdicts travel in the next fetch if there is one soon. Otherwise they get a request of their own, which also ends a
waiting fetch. Invariant: the session lives on one connection, and the end of that connection loses all its records.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection
from math import inf
from random import Random
from typing import Final

from raftkafka.client.share.demand import Wish
from raftkafka.client.share.errors import AcknowledgementFailure
from raftkafka.client.share.holdings import Holdings, Parcels
from raftkafka.client.share.leaders import Ask
from raftkafka.client.share.lots import Lot
from raftkafka.client.share.settings import ShareSettings
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Response
from raftkafka.model.api.share_fetch import (
    CLOSE_EPOCH,
    OPEN_EPOCH,
    RECORD_LIMIT,
    RESERVE,
    ShareAcknowledge,
    ShareAcknowledgeResponse,
    ShareFetch,
    ShareFetchPartitionResponse,
    ShareFetchResponse,
    SharePartitionRow,
)
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.frozen import frozen, mutable
from raftkafka.model.ids import MemberId, NodeId, PartitionIndex, TopicIdPartition
from raftkafka.model.topics import RETRY_PREFIX

_log = logging.getLogger("raftkafka.client")

LINGER_S: Final = 0.01
"""How long verdicts wait for a fetch that can carry them."""
IN_FLIGHT_MAX: Final = 16
"""Renewals go on while earlier responses wait for a new coordinator. Other requests take at most half of this."""
_WARNED_AT: Final = 5

Partitions = dict[TopicIdPartition, TopicPartition]


@mutable
class Sent:
    """A request in flight. `fetched` names the partitions of a fetch."""

    node: NodeId
    request: ShareFetch | ShareAcknowledge
    parcels: Parcels
    fetched: Partitions


@frozen
class Surroundings:
    """What the sessions of one member share. `refused` gets the errors that retrying does not mend."""

    settings: ShareSettings
    member_id: MemberId
    random: Random
    failed: Callable[[AcknowledgementFailure], None]
    refused: Callable[[ApiError], None]


class ShareSession:
    """The owner replaces `partitions` with those that the member should read here, and sends and clears the `outbox`.
    `asked` is the number of records that the `fetch` in flight may bring.
    """

    def __init__(self, node: NodeId, surroundings: Surroundings) -> None:
        self.partitions: Partitions = {}
        self.holdings = Holdings(surroundings.failed)
        self.outbox: list[Sent] = []
        self.fetch: Sent | None = None
        self.asked = 0
        self.is_connected = False
        self.not_before = 0.0
        self._node = node
        self._surroundings = surroundings
        self._epoch = OPEN_EPOCH
        self._known: Collection[TopicIdPartition] = ()
        """The partitions that the broker has in the session."""
        self._in_flight: list[Sent] = []
        self._failures = 0
        self._acknowledge_at = inf
        self._fetched_at = -inf

    # Requests

    def can_send(self, now: float) -> bool:
        return self.is_connected and now >= self.not_before and not (self._epoch == OPEN_EPOCH and self._in_flight)

    def step(self, now: float, ask: Ask, wish: Wish, *, reserves: bool, is_urgent: bool) -> float:
        """Send what is due. Returns the time of the next step, unless something happens.

        With `is_urgent`, verdicts and their responses wait for nothing.
        """
        holdings = self.holdings
        due = holdings.tend(now)
        has_news = holdings.has_unsent or holdings.renew_at <= now
        lingers_until = now + LINGER_S if wish.lingers else now
        self._acknowledge_at = min(self._acknowledge_at, lingers_until) if holdings.has_unsent else inf
        if not self.can_send(now):
            return min(due, self.not_before) if now < self.not_before else due
        if self._epoch == OPEN_EPOCH and (ask.records or has_news):
            self._fetch(Ask() if has_news else ask, {}, now, reserves=reserves)
            ask = Ask()
        if has_news or self.fetch is not None:
            self._send_news(now, will_fetch=ask.records > 0, is_urgent=is_urgent, ends_fetch=wish.withdraws)
        if ask.records:
            may_carry = holdings.has_unsent and not (is_urgent or holdings.is_pressing)
            self._fetch(ask, holdings.take_acknowledgements() if may_carry else {}, now, reserves=reserves)
        if not holdings.has_unsent:
            self._acknowledge_at = inf
        # What is overdue waits for a response.
        return min([due, *[at for at in (holdings.renew_at, self._acknowledge_at) if at > now]])

    def _send_news(self, now: float, *, will_fetch: bool, is_urgent: bool, ends_fetch: bool) -> None:
        holdings = self.holdings
        if holdings.renew_at <= now and len(self._in_flight) < IN_FLIGHT_MAX:
            if holdings.has_unsent:  # they wait behind a slow response, and their locks are not renewed
                self._acknowledge(holdings.take_acknowledgements())
            if renewals := holdings.take_renewals(now):
                self._acknowledge(renewals, renews=True)
        is_free = all(each is self.fetch for each in self._in_flight)
        is_due = is_free and (is_urgent or (now >= self._acknowledge_at and not will_fetch))
        if holdings.has_unsent and (is_due or (holdings.is_pressing and len(self._in_flight) < IN_FLIGHT_MAX // 2)):
            self._acknowledge(holdings.take_acknowledgements())
        elif self.asked and self.fetch is not None and is_free and (ends_fetch or (is_urgent and self.fetch.parcels)):
            self._acknowledge({})

    def _fetch(self, ask: Ask, parcels: Parcels, now: float, *, reserves: bool) -> None:
        settings, partitions, known = self._surroundings.settings, self.partitions, self._known
        added = () if known is partitions else [key for key in partitions if key not in known and key not in parcels]
        # An acknowledgement adds its partition to the session.
        gone = [
            key for key in dict.fromkeys([*parcels, *(() if known is partitions else known)]) if key not in partitions
        ]
        self._known, self._fetched_at = partitions, now
        request = ShareFetch(
            group_id=settings.group_id,
            member_id=self._surroundings.member_id,
            session_epoch=self._epoch,
            max_wait_ms=settings.fetch_max_wait_ms if ask.waits else 0,
            min_bytes=settings.fetch_min_bytes,
            max_bytes=settings.fetch_max_bytes,
            max_records=ask.records,
            acquire_mode=RESERVE if reserves else RECORD_LIMIT,
            partitions=(*_rows(parcels), *map(_row, added)),
            forgotten=tuple(map(_row, gone)),
        )
        self.fetch, self.asked = self._send(request, parcels, partitions), ask.records

    def _acknowledge(self, parcels: Parcels, *, renews: bool = False) -> None:
        self._send(self._acknowledgement(self._epoch, _rows(parcels), renews=renews), parcels, {})

    def _acknowledgement(self, epoch: int, rows: tuple[SharePartitionRow, ...], *, renews: bool) -> ShareAcknowledge:
        group_id, member_id = self._surroundings.settings.group_id, self._surroundings.member_id
        return ShareAcknowledge(
            group_id=group_id, member_id=member_id, session_epoch=epoch, is_renew_ack=renews, partitions=rows
        )

    def _send(self, request: ShareFetch | ShareAcknowledge, parcels: Parcels, fetched: Partitions) -> Sent:
        sent = Sent(node=self._node, request=request, parcels=parcels, fetched=fetched)
        self._epoch = self._epoch % INT32_MAX + 1
        self._in_flight.append(sent)
        self.outbox.append(sent)
        return sent

    def closing_request(self) -> ShareAcknowledge | None:
        """It releases the records that are left. The end of the connection would count as a crash."""
        return None if self._epoch == OPEN_EPOCH else self._acknowledgement(CLOSE_EPOCH, (), renews=False)

    # Responses

    def answered(self, sent: Sent, answer: Response | RaftKafkaError, now: float) -> list[Lot]:
        """Returns the acquired lots. After an error that is no ApiError, the owner ends the connection."""
        self._in_flight.remove(sent)
        if sent is self.fetch:
            self.fetch, self.asked = None, 0
        if isinstance(answer, ApiError):
            self._refused(sent, answer, now)
        elif not isinstance(answer, ShareFetchResponse | ShareAcknowledgeResponse):
            error = ApiError(ErrorCode.NETWORK_EXCEPTION, f"node {self._node} did not respond: {answer}")
            self._settle_all(sent, error, now)
        elif answer.error_code is not ErrorCode.NONE:
            self._refused(sent, ApiError(answer.error_code, answer.error_message or ""), now)
        else:
            self._failures = 0
            self.holdings.add(lots := self._take(sent, answer, now))
            return lots
        return []

    def _refused(self, sent: Sent, error: ApiError, now: float) -> None:
        """The broker has applied nothing. A member that opens a new session keeps the records that it still holds."""
        self._epoch, self._known = OPEN_EPOCH, ()
        self.back_off(now)
        if error.code.retriable:
            if self._failures == _WARNED_AT:
                text = "group %s: node %d keeps refusing this consumer: %s"
                _log.warning(text, self._surroundings.settings.group_id, self._node, error)
            for parcel in sent.parcels.values():
                self.holdings.put_back(parcel)
        else:
            self._settle_all(sent, error, now)
            self._surroundings.refused(error)

    def _settle_all(self, sent: Sent, error: ApiError, now: float) -> None:
        for parcel in sent.parcels.values():
            self.holdings.settle(parcel, error, 0.0, now)

    def disconnected(self, now: float) -> None:
        self.is_connected, self._epoch, self._known = False, OPEN_EPOCH, ()
        self.holdings.lose(ApiError(ErrorCode.NETWORK_EXCEPTION, f"the connection to node {self._node} has ended"))
        self.back_off(now)

    def back_off(self, now: float) -> None:
        self._failures += 1
        self._pause(now + self._surroundings.settings.backoff.delay_s(self._failures, self._surroundings.random))

    def _pause(self, until: float) -> None:
        self.not_before = max(self.not_before, until)

    def _take(self, sent: Sent, answer: ShareFetchResponse | ShareAcknowledgeResponse, now: float) -> list[Lot]:
        lock_s, settings, lots = answer.lock_timeout_ms / 1000, self._surroundings.settings, []
        is_reserved = isinstance(sent.request, ShareFetch) and sent.request.acquire_mode == RESERVE
        if answer.throttle_time_ms:
            self._pause(now + answer.throttle_time_ms / 1000)  # the broker mutes a throttled connection (KIP-219)
        for row in answer.partitions:
            key = TopicIdPartition(row.topic_id, PartitionIndex(row.partition))
            code, message = row.error_code, row.error_message
            if isinstance(row, ShareFetchPartitionResponse):
                code, message = row.acknowledge_error_code, row.acknowledge_error_message
            if (parcel := sent.parcels.pop(key, None)) is not None:
                self.holdings.settle(parcel, ApiError(code, message or "") if code else None, lock_s, now)
            if not isinstance(row, ShareFetchPartitionResponse) or (name := sent.fetched.get(key)) is None:
                continue
            if row.error_code is not ErrorCode.NONE:
                self._pause(now + settings.backoff.first_s)  # it does not grow: the other partitions may be fine
                if not (row.error_code.retriable or is_denied_retry(name, row.error_code)):
                    self._surroundings.refused(ApiError(row.error_code, f"{name}: {row.error_message or ''}"))
            elif row.acquired:
                lot = Lot(key, name, lock_s, now, is_reserved=is_reserved)
                lot.fill(row, check_crcs=settings.check_crcs)
                lot.begin_leases(self._fetched_at)
                if lot.damage is not None:
                    _log.error("%s: releasing records that cannot be read: %s", name, lot.damage)
                lots.append(lot)
        if sent.parcels:
            self._settle_all(sent, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, "the response lacks the partition"), now)
        return lots


def _rows(parcels: Parcels) -> tuple[SharePartitionRow, ...]:
    return tuple([parcel.row(key) for key, parcel in parcels.items()])


def _row(key: TopicIdPartition) -> SharePartitionRow:
    return SharePartitionRow(topic_id=key.topic_id, partition=key.partition)


def is_denied_retry(place: TopicPartition, code: ErrorCode) -> bool:
    """The member has chosen such a topic itself, so the refusal must not end the work on the others."""
    return code is ErrorCode.TOPIC_AUTHORIZATION_FAILED and place.topic.startswith(RETRY_PREFIX)
