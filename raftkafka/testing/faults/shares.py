"""Applies `fail` and `hold` to the requests of share sessions.

Dropping such a request would break the session's epochs, and removing records from its response would leave them locked.
So the request reaches its handler, but without the affected partitions. Invariant: a fault acquires no record and applies
no acknowledgement.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

from raftkafka.broker.responses.partial_refusals import Proceed, after
from raftkafka.broker.responses.pending import Outcome
from raftkafka.model.api.share_fetch import CLOSE_EPOCH, OPEN_EPOCH, ShareAcknowledge, ShareFetch, SharePartitionRow
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import GroupId, MemberId, PartitionIndex, TopicIdPartition
from raftkafka.testing.faults.plan import Rule
from raftkafka.testing.faults.rows import MESSAGE, refusal, refused_row

HELD_WAIT_MS: Final = 20
"""How soon a waiting member notices that a hold has ended."""
_SESSIONS_MAX: Final = 10_000
_OF_THE_REQUEST: Final = frozenset(
    {
        ErrorCode.SHARE_SESSION_NOT_FOUND,
        ErrorCode.INVALID_SHARE_SESSION_EPOCH,
        ErrorCode.SHARE_SESSION_LIMIT_REACHED,
        ErrorCode.GROUP_AUTHORIZATION_FAILED,
        ErrorCode.UNKNOWN_MEMBER_ID,
        ErrorCode.UNSUPPORTED_VERSION,
    }
)
"""The errors that a broker reports for the whole request, and not for a partition."""

ShareRequest = ShareFetch | ShareAcknowledge


@dataclass(slots=True)
class _Session:
    """`partitions` are those that the member believes to be in its session. The broker has all but the `hidden` ones."""

    partitions: set[TopicIdPartition] = field(default_factory=set)
    hidden: set[TopicIdPartition] = field(default_factory=set)


class ShareInjection:
    def __init__(self, topic_of: Callable[[Any], str | None]) -> None:
        self._topic_of = topic_of
        self._sessions: dict[tuple[GroupId, MemberId], _Session] = {}

    def partitions(self, request: ShareRequest) -> set[TopicIdPartition]:
        """Those that the request is about. A fetch lists only the changes to its session."""
        if isinstance(request, ShareAcknowledge):
            return set(map(_key, request.partitions))
        acknowledged = {_key(each) for each in request.partitions if each.acknowledgements}
        return self._after(request) | acknowledged

    def _after(self, request: ShareFetch) -> set[TopicIdPartition]:
        session = None if request.session_epoch == OPEN_EPOCH else self._sessions.get(_owner(request))
        before = set() if session is None else session.partitions
        return (before | set(map(_key, request.partitions))) - set(map(_key, request.forgotten))

    def begin(self, request: ShareRequest, proceed: Proceed, rule: Rule | None, held: set[str | None]) -> Outcome:
        """`rule` fails the request, and `held` are the topics of which it must get no records."""
        if rule is not None and rule.error in _OF_THE_REQUEST:
            return refusal(type(request), rule.error)
        failed = {each for each in self.partitions(request) if rule is not None and rule.covers(self._topic_of(each))}
        passed = replace(request, partitions=tuple([each for each in request.partitions if _key(each) not in failed]))
        if isinstance(request, ShareFetch) and isinstance(passed, ShareFetch):
            passed = self._hide(request, passed, failed, held)
        if request.session_epoch == CLOSE_EPOCH:
            self._sessions.pop(_owner(request), None)
        outcome = proceed(passed)
        return outcome if rule is None else after(outcome, partial(_with_errors, request, failed, rule.error))

    def _hide(
        self, request: ShareFetch, passed: ShareFetch, failed: set[TopicIdPartition], held: set[str | None]
    ) -> ShareFetch:
        partitions = self._after(request)
        old = self._sessions.pop(_owner(request), _Session())
        hidden = {each for each in partitions if each in failed or self._topic_of(each) in held}
        self._sessions[_owner(request)] = _Session(partitions, hidden)
        if len(self._sessions) > _SESSIONS_MAX:
            del self._sessions[next(iter(self._sessions))]
        returning = (old.hidden & partitions) - hidden - set(map(_key, passed.partitions))
        return replace(
            passed,
            partitions=(*passed.partitions, *map(_row, sorted(returning))),
            forgotten=(*passed.forgotten, *map(_row, sorted(hidden))),
            max_wait_ms=min(request.max_wait_ms, 0 if failed else HELD_WAIT_MS if hidden else request.max_wait_ms),
        )


def _with_errors(request: ShareRequest, failed: set[TopicIdPartition], code: ErrorCode, response: Any) -> Any:
    if response.error_code is not ErrorCode.NONE:
        return replace(response, error_code=code, error_message=MESSAGE)
    rows = {each: refused_row(request, each, code) for each in sorted(failed)}
    if isinstance(request, ShareFetch):
        for key in failed.intersection([_key(each) for each in request.partitions if each.acknowledgements]):
            rows[key] = replace(rows[key], acknowledge_error_code=code, acknowledge_error_message=MESSAGE)
    return replace(response, partitions=(*response.partitions, *rows.values()))


def _owner(request: ShareRequest) -> tuple[GroupId, MemberId]:
    return request.group_id, request.member_id


def _key(row: SharePartitionRow) -> TopicIdPartition:
    return TopicIdPartition(row.topic_id, PartitionIndex(row.partition))


def _row(key: TopicIdPartition) -> SharePartitionRow:
    return SharePartitionRow(topic_id=key.topic_id, partition=key.partition)
