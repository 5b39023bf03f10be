"""A model of the leaders of a share group, which keeps the state of each record separately. A test moves each message."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass

from raftkafka.model.api.share_fetch import (
    OPEN_EPOCH,
    RESERVE,
    AcknowledgeType,
    AcquiredRecords,
    Caution,
    ShareAcknowledgePartitionResponse,
    ShareAcknowledgeResponse,
    ShareFetch,
    ShareFetchPartitionResponse,
    ShareFetchResponse,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.build import encode_records

LOCK_S = 3.0


@dataclass(eq=False)
class Entry:
    """One record. `holder` is the node at which the member holds it."""

    offset: int
    batch: bytes
    caution: Caution = Caution.NONE
    deliveries: int = 0
    holder: Node | None = None
    is_reserved: bool = False
    locked_until: float = 0.0
    outcome: AcknowledgeType | None = None

    @classmethod
    def of(cls, offset, value=b"job", caution=Caution.NONE):
        return cls(offset, offset.to_bytes(8) + bytes(encode_records([(None, value, 0, ())]))[8:], caution)

    @property
    def is_available(self):
        return self.holder is None and self.outcome is None

    def crash(self):
        self.deliveries -= self.is_reserved
        self.holder, self.caution = None, Caution.ALONE if self.deliveries >= 2 else max(self.caution, Caution.ANNOUNCE)

    def apply(self, kind, now):
        if kind == AcknowledgeType.RENEW:
            self.locked_until = now + LOCK_S
        elif kind == AcknowledgeType.START:
            self.is_reserved = False
        elif kind == AcknowledgeType.RETURN:
            self.holder, self.deliveries = None, self.deliveries - 1
        elif kind == AcknowledgeType.RELEASE:
            self.holder, self.caution = None, Caution.NONE
        else:
            self.holder, self.outcome = None, kind


def kinds_of(row):
    """The type of each offset in a row of a request."""
    return {
        offset: AcknowledgeType(batch.acknowledge_types[(offset - batch.first_offset) % len(batch.acknowledge_types)])
        for batch in row.acknowledgements
        for offset in range(batch.first_offset, batch.last_offset + 1)
    }


class Node:
    """`logs` has the partitions that it leads. `refusals` are the errors of its next requests."""

    def __init__(self, *, allows_renewals=True):
        self.allows_renewals = allows_renewals
        self.logs: dict[TopicIdPartition, list[Entry]] = {}
        self.requests, self.responses, self.refusals = deque(), deque(), deque()
        self.is_silent = False
        self.epoch, self.session, self.waiting = None, {}, None

    def held(self):
        return [entry for log in self.logs.values() for entry in log if entry.holder is self]

    def disconnect(self):
        """Returns the requests that get no response."""
        unanswered = [*[sent for sent, _ in self.responses], *(self.waiting or ())[:1], *self.requests]
        self.requests.clear()
        self.responses.clear()
        self.epoch = self.waiting = None
        for entry in self.held():
            entry.crash()
        return unanswered

    def serve(self, now):
        """Take the next request, or go on with the waiting fetch. Returns whether anything has happened."""
        if self.waiting is not None:
            sent, codes, deadline = self.waiting
            acquired = {} if self.requests else self._acquire(sent.request, now)
            if not (acquired or self.requests or now >= deadline or not sent.request.max_records):
                return False
            self.waiting = None
            self.responses.append((sent, self._fetched(codes, acquired, sent.request)))
        elif self.requests:
            self._begin(self.requests.popleft(), now)
        else:
            return False
        return True

    def _begin(self, sent, now):
        request, is_fetch = sent.request, isinstance(sent.request, ShareFetch)
        if (code := self._refusal(request)) is not None:
            self.responses.append(
                (sent, (ShareFetchResponse if is_fetch else ShareAcknowledgeResponse)(error_code=code))
            )
            return
        self.epoch = request.session_epoch + 1
        codes = {
            TopicIdPartition(row.topic_id, row.partition): self._acknowledge(request, row, now)
            for row in request.partitions
        }
        if is_fetch:
            self.session = dict.fromkeys([*(self.session if request.session_epoch else ()), *codes])
            for row in request.forgotten:
                self.session.pop((row.topic_id, row.partition), None)
            self.waiting = sent, codes, now + request.max_wait_ms / 1000
            return
        rows = [ShareAcknowledgePartitionResponse(topic_id=t, partition=p, error_code=c) for (t, p), c in codes.items()]
        self.responses.append(
            (sent, ShareAcknowledgeResponse(lock_timeout_ms=int(LOCK_S * 1000), partitions=tuple(rows)))
        )

    def _refusal(self, request):
        if self.refusals:
            return self.refusals.popleft()
        if request.session_epoch == OPEN_EPOCH:
            assert isinstance(request, ShareFetch)
            assert not any(row.acknowledgements for row in request.partitions)
            return None
        return None if request.session_epoch == self.epoch else ErrorCode.INVALID_SHARE_SESSION_EPOCH

    def _acknowledge(self, request, row, now):
        kinds, log = kinds_of(row), self.logs.get((row.topic_id, row.partition))
        assert all((kind == AcknowledgeType.RENEW) == request.is_renew_ack for kind in kinds.values())
        if kinds and log is None:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        if any(log[offset].holder is not self for offset in kinds) or (
            request.is_renew_ack and not self.allows_renewals
        ):
            return ErrorCode.INVALID_RECORD_STATE
        for offset, kind in kinds.items():
            log[offset].apply(kind, now)
        return ErrorCode.NONE

    def _acquire(self, request, now):
        """A suspect comes without other records. A partition that has delivered goes to the end of the line."""
        found = [(key, entry) for key in self.session for entry in self.logs.get(key, ()) if entry.is_available]
        alone = [at for at, (_, entry) in enumerate(found) if entry.caution is Caution.ALONE]
        acquired = {}
        for key, entry in found[: min(request.max_records, max(1, alone[0]) if alone else len(found))]:
            entry.holder, entry.is_reserved, entry.locked_until = self, request.acquire_mode >= RESERVE, now + LOCK_S
            entry.deliveries += 1
            acquired.setdefault(key, []).append(entry)
            self.session[key] = self.session.pop(key)
        return acquired

    def _fetched(self, codes, acquired, request):
        rows = [
            ShareFetchPartitionResponse(
                topic_id=key.topic_id,
                partition=key.partition,
                acknowledge_error_code=codes.get(key, ErrorCode.NONE),
                acquired=tuple(
                    AcquiredRecords(
                        first_offset=entry.offset,
                        last_offset=entry.offset,
                        delivery_count=entry.deliveries,
                        caution=entry.caution if request.acquire_mode >= RESERVE else Caution.NONE,
                    )
                    for entry in acquired.get(key, ())
                ),
                records=b"".join(entry.batch for entry in acquired.get(key, ())),
            )
            for key in {**codes, **acquired}
        ]
        return ShareFetchResponse(lock_timeout_ms=int(LOCK_S * 1000), partitions=tuple(rows))
