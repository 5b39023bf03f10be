"""Calls members that wait at one broker while another has records for them.

Some clients *tour*: they fetch from one broker at a time, and wait there for `fetch.max.wait.ms`. With jobs on
one of three nodes, such a worker would do one job each second. A lost call costs only that wait. Invariant: a call ends
a bounded number of fetches, so a stale one cannot make idle members spin.

librdkafka tours, and so do Java and franz-go with a record limit. The request is CallShareMembers.
"""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.shares.sessions import Session, Sessions
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model.api.share_calls import CallShareMembers, ShareCall
from raftkafka.model.api.share_fetch import RECORD_LIMIT
from raftkafka.model.consumer_pace import is_librdkafka
from raftkafka.model.errors import ApiError
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import GroupId, MemberId, NodeId
from raftkafka.model.limited_log import LimitedLog
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.ports.peer import Peers, PeerUnavailableError

_log = logging.getLogger("raftkafka.shares")

PURPOSE: Final = "share calls"
INTERVAL_S: Final = 0.05
INTERVAL_PER_MEMBER_S: Final = 0.000_25
"""Calls are repeated while records wait, and less often if they name hundreds of members."""
VALID_S: Final = 1.0
FETCHES_PER_RECORD: Final = 2
"""Java tours by partition, so it may come to the same broker twice."""
IN_VAIN_MAX: Final = 32
"""A member that does not come after this many fetches has left the caller's partitions without telling it."""
_TOUR_WITH_A_LIMIT: Final = frozenset({"apache-kafka-java", "kgo"})


def tours(software_name: str, acquire_mode: int) -> bool:
    return is_librdkafka(software_name) or (software_name in _TOUR_WITH_A_LIMIT and acquire_mode == RECORD_LIMIT)


@mutable
class _Call:
    epochs: dict[MemberId, int]
    fetches: int
    """How many more it may end."""
    ends_s: float


class Calls:
    def __init__(self, *, node_id: NodeId, store: MetadataStore, peers: Peers, sessions: Sessions) -> None:
        self._node_id = node_id
        self._store = store
        self._peers = peers
        self._sessions = sessions
        self._now_s = asyncio.get_running_loop().time
        self._heard: dict[NodeId, dict[GroupId, _Call]] = {}
        self._missed: dict[Session, None] = {}
        """The sessions for which this broker may have records."""
        self._in_flight: set[NodeId] = set()
        """The brokers that have not responded to their latest request yet."""
        self._lost_calls = LimitedLog(_log)
        self._calling = background.Single(TaskKind.SHARE_CALLS, self._call_all)
        self._requests = background.Tasks()
        self._is_stopped = False

    def stop(self) -> None:
        self._is_stopped = True
        self._calling.cancel()
        self._requests.cancel()

    # The receiver

    def hear(self, request: CallShareMembers) -> None:
        """May pause."""
        ends_s = self._now_s() + VALID_S
        self._heard[request.broker_id] = {
            each.group_id: _Call(
                epochs=dict(each.members), fetches=FETCHES_PER_RECORD * each.record_count, ends_s=ends_s
            )
            for each in sliced(request.calls)
        }
        for each in sliced(request.calls):
            for member_id, _ in sliced_sparsely(each.members):
                session = self._sessions.get(each.group_id, member_id)
                if session is not None and (fetch := session.fetch) and fetch.is_waiting and self.is_called(session):
                    fetch.hurry()

    def is_called(self, session: Session) -> bool:
        """Whether the member's fetch should end instead of waiting. That uses up a part of the call."""
        for node_id, calls in self._heard.items():
            call = calls.get(session.group_id)
            if call is None or (epoch := call.epochs.get(session.member_id)) is None or self._now_s() >= call.ends_s:
                continue
            earlier, ended = session.ended_for.get(node_id, (epoch, 0))
            if call.fetches > 0 and (ended := ended if earlier == epoch else 0) < IN_VAIN_MAX:
                call.fetches -= 1
                session.ended_for[node_id] = epoch, ended + 1
                return True
        return False

    # The sender

    def miss(self, session: Session) -> None:
        """The member has no waiting fetch here, and one of its partitions may have records."""
        if session not in self._missed and not self._is_stopped and len(self._store.image.brokers) > 1:
            self._missed[session] = None
            self._calling.start()

    async def _call_all(self) -> None:
        were_sent = False
        while self._missed or were_sent:
            calls = await in_slices(self._calls)
            if calls or were_sent:
                request = CallShareMembers(broker_id=self._node_id, calls=calls)
                for broker in self._store.image.brokers.values():
                    if broker.node_id != self._node_id and not broker.fenced and not broker.is_controller_only:
                        self._begin(broker.node_id, request)
                await runner.pause(max(INTERVAL_S, INTERVAL_PER_MEMBER_S * len(self._missed)))
            elif self._missed:
                await runner.pause(INTERVAL_S)
            were_sent = bool(calls)

    def _calls(self) -> tuple[ShareCall, ...]:
        """May pause."""
        found: dict[GroupId, tuple[list[tuple[MemberId, int]], dict[SharePartition, int]]] = {}
        for session in sliced(list(self._missed)):
            del self._missed[session]
            if (work := session.find_work()) is not None:
                self._missed[session] = None
                members, waiting = found.setdefault(session.group_id, ([], {}))
                members.append((session.member_id, session.epoch))
                waiting[work[0]] = work[1]
        return tuple(
            [
                ShareCall(group_id=group_id, members=tuple(members), record_count=sum(waiting.values()))
                for group_id, (members, waiting) in found.items()
            ]
        )

    def _begin(self, node_id: NodeId, request: CallShareMembers) -> None:
        if node_id not in self._in_flight:
            self._in_flight.add(node_id)
            self._requests.start(
                TaskKind.SHARE_CALL,
                partial(self._tell, node_id, request),
                on_failure=lambda _: self._in_flight.discard(node_id),
            )

    async def _tell(self, node_id: NodeId, request: CallShareMembers) -> None:
        """A lost call is no problem of this node: the cluster's health shows a broker that is down."""
        try:
            await self._peers.request(node_id, request, timeout_s=VALID_S, purpose=PURPOSE)
        except (PeerUnavailableError, ApiError) as error:
            text = f"members of share groups may wait at node {node_id} while jobs wait here: {error}"
            self._lost_calls.write(logging.INFO, text, now=self._now_s(), key=node_id)
        self._in_flight.discard(node_id)
