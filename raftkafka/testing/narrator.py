"""Turns the requests and responses of one node into sentences of the story."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from raftkafka.handlers.requests.services import Services
from raftkafka.model.api import Request, Response
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetFetchResponse
from raftkafka.model.api.consumer_groups import (
    JOIN_EPOCH,
    LEAVE_EPOCH,
    STATIC_LEAVE_EPOCH,
    ConsumerGroupDescribe,
    ConsumerGroupHeartbeat,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from raftkafka.model.api.fetch import FetchResponse
from raftkafka.model.api.group_members import JoinGroup, JoinGroupResponse, LeaveGroup, SyncGroup, SyncGroupResponse
from raftkafka.model.api.groups import GroupEvent
from raftkafka.model.api.offsets import EARLIEST, LATEST, ListOffsets
from raftkafka.model.api.produce import Produce
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch, ShareFetchResponse
from raftkafka.model.api.share_groups import ShareGroupDescribe, ShareGroupHeartbeat, ShareGroupHeartbeatResponse
from raftkafka.model.api.topics import CreateTopics, DeleteTopicsResponse
from raftkafka.model.api.transactions import EndTxn, TxnOffsetCommit
from raftkafka.model.consumer_protocol import decode_assignment
from raftkafka.model.context import ANONYMOUS, RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.testing.faults.injection import topic_of
from raftkafka.testing.share_narrator import ShareNarrator
from raftkafka.testing.story import Story

_ROWS: Final = ("partitions", "topics", "groups", "coordinators", "members", "results", "resources", "transactions")
_ROUTINE: Final = (ErrorCode.NONE, ErrorCode.MEMBER_ID_REQUIRED)
_ENDS: Final = {EARLIEST: "the beginning", LATEST: "the end"}
_Heartbeat = ConsumerGroupHeartbeat | ShareGroupHeartbeat
_HeartbeatResponse = ConsumerGroupHeartbeatResponse | ShareGroupHeartbeatResponse


class Narrator:
    def __init__(self, story: Story, services: Services) -> None:
        self.shares = ShareNarrator(story, services)
        self._story = story
        self._services = services
        self._node = f"node {services.settings.node_id}"
        self._connected: set[str] = set()
        self._last_said: dict[str, dict[str, str]] = {}
        """By connection: the last assignment and the last report of a member. Heartbeats repeat both."""
        self._last_told: dict[str, GroupEvent] = {}

    def asked(self, context: RequestContext, request: Request) -> None:
        if context.client_address not in self._connected:
            self._connected.add(context.client_address)
            software = " ".join(filter(None, context.software))
            user = "" if context.principal == ANONYMOUS else f" as {context.principal}"
            self._story.tell(_client(context), f"connects to {self._node}{user}{software and f' with {software}'}")
        if isinstance(request, ShareFetch | ShareAcknowledge):
            self.shares.asked(_client(context), request)

    def closed(self, context: RequestContext, reason: str) -> None:
        self._connected.discard(context.client_address)
        self._last_said.pop(context.client_address, None)
        if reason:
            self._story.tell(self._node, f"closes the connection of {_client(context)}: {reason}")

    def answered(self, context: RequestContext, request: Request, response: Response | ApiError | None) -> None:
        if isinstance(response, ApiError):
            errors = [("", response.code, response.message)]
        elif response is None:
            errors = [("", context.unanswered, "")] if context.unanswered else []
        else:
            errors = list(self._errors(response, getattr(request, "group_id", "")))
        for subject, code, message in dict.fromkeys(errors):
            # Admin clients describe every group as a consumer group first, and as another kind after this error.
            is_probe = (
                isinstance(request, ConsumerGroupDescribe | ShareGroupDescribe) and code is ErrorCode.GROUP_ID_NOT_FOUND
            )
            if code not in _ROUTINE and not is_probe:
                refused = f"{type(request).__name__}{subject and f' for {subject}'} from {_client(context)}"
                self._story.tell(self._node, f"refuses {refused}: {code.name}{message and f' ({message})'}")
        if isinstance(request, ShareFetch) and isinstance(response, ShareFetchResponse):
            self.shares.delivered(_client(context), request, response)
        if errors:
            return
        if isinstance(response, FetchResponse):
            if rows := [each for each in response.partitions if len(each.records)]:
                self.read(context, rows)
        elif isinstance(request, _Heartbeat) and isinstance(response, _HeartbeatResponse):
            for action in self._steps(self._last_said.setdefault(context.client_address, {}), request, response):
                self._story.tell(_client(context), action)
        else:
            for action, detail in self._actions(request, response):
                self._story.tell(_client(context), action, detail)

    def read(self, context: RequestContext, rows: Sequence[object]) -> None:
        """A client has got records. Each row has a `topic_id`."""
        self._story.tell(_client(context), f"reads from {self._topics(rows)}", "")

    def tell_rebalances(self) -> None:
        """Copy the causes of rebalances from the groups' histories: no request shows that a session has expired."""
        now_ms = self._services.clock.now_ms()
        for group in [group for shard in self._services.groups for group in shard if group.membership.history]:
            history = list(group.membership.history)
            for event, before in zip(reversed(history), [*reversed(history[:-1]), None], strict=True):
                if event is self._last_told.get(group.group_id):
                    break
                is_new_epoch = before is None or before.generation_id != event.generation_id
                assigns = event.group_state == "Assigning" or group.membership.protocol_type == "share"
                if event.group_state == "PreparingRebalance" or (assigns and is_new_epoch):
                    reason = event.reason.removesuffix(": not specified")
                    ago_s = (now_ms - event.time_ms) / 1000
                    self._story.tell(f"group {group.group_id}", f"rebalances: {reason}", ago_s=ago_s)
            self._last_told[group.group_id] = group.membership.history[-1]

    def _errors(self, value: Any, subject: str) -> Iterator[tuple[str, ErrorCode, str]]:
        if getattr(value, "acknowledge_error_code", None):
            yield subject, value.acknowledge_error_code, value.acknowledge_error_message or ""
        if getattr(value, "error_code", None):
            yield subject, value.error_code, getattr(value, "error_message", None) or ""
            return
        for row in [row for name in _ROWS for row in getattr(value, name, None) or ()]:
            named = topic_of(self._services.store, row) or getattr(row, "group_id", None) or getattr(row, "key", None)
            yield from self._errors(row, named or subject)

    def _actions(self, request: Request, response: object) -> Iterator[tuple[str, str]]:
        match request, response:
            case Produce() as produce, _:
                yield f"writes to {self._topics(produce.partitions)}", ""
            case ListOffsets(partitions=[first, *_]) as lookup, _:
                yield f"looks up {_ENDS.get(first.timestamp, 'a timestamp')} of {self._topics(lookup.partitions)}", ""
            case JoinGroup() as join, JoinGroupResponse() as joined:
                yield f"joins group {join.group_id} in generation {joined.generation_id}", ""
            case SyncGroup() as sync, SyncGroupResponse() as synced:
                yield f"is assigned {_assigned(synced.assignment)} in group {sync.group_id}", ""
            case LeaveGroup() as leave, _:
                yield f"leaves group {leave.group_id}", ""
            case _, OffsetFetchResponse(groups=groups):
                for group in groups:
                    yield f"reads the offsets of group {group.group_id}", f": {_offsets(group.topics)}"
            case (OffsetCommit() | TxnOffsetCommit()) as commit, _:
                yield f"commits for group {commit.group_id}", f": {_offsets(commit.topics)}"
            case EndTxn() as end, _:
                yield f"{'commits' if end.committed else 'aborts'} a transaction of {end.transactional_id}", ""
            case CreateTopics(validate_only=False) as create, _:
                yield f"creates {self._topics(create.topics)}", ""
            case _, DeleteTopicsResponse() as deleted:
                yield f"deletes {self._topics(deleted.topics)}", ""

    def _steps(self, said: dict[str, str], request: _Heartbeat, response: _HeartbeatResponse) -> Iterator[str]:
        """What is new in a heartbeat of a consumer group or a share group."""
        group = f"group {request.group_id}"
        if request.member_epoch in (LEAVE_EPOCH, STATIC_LEAVE_EPOCH):
            yield f"leaves {group}" + ("" if request.member_epoch == LEAVE_EPOCH else " and keeps its partitions")
            return
        if request.member_epoch == JOIN_EPOCH:
            said.clear()
            said["owns"] = self._partitions(())
            yield f"joins {group} in epoch {response.member_epoch}"
        owned = request.topic_partitions if isinstance(request, ConsumerGroupHeartbeat) else None
        for verb, rows in (("owns", owned), ("is assigned", response.assignment)):
            if rows is not None and said.get(verb) != (partitions := self._partitions(rows)):
                said[verb] = partitions
                yield f"{verb} {partitions} in {group}"

    def _partitions(self, rows: tuple[TopicPartitions, ...]) -> str:
        named = [(self._topics([each]), each.partitions) for each in rows]
        places = sorted([(topic, index) for topic, indexes in named for index in indexes])
        return ", ".join([f"{topic}-{index}" for topic, index in places]) or "no partition"

    def _topics(self, rows: Any) -> str:
        return ", ".join(sorted({topic_of(self._services.store, each) or "" for each in rows})) or "an unknown topic"


def _client(context: RequestContext) -> str:
    return f"client {context.client_id}" if context.client_id else "a client"


def _offsets(topics: tuple[Any, ...]) -> str:
    known = [
        f"{topic.name}-{each.partition} at {each.committed_offset}"
        for topic in topics
        for each in topic.partitions
        if each.committed_offset >= 0
    ]
    return ", ".join(known) or "none"


def _assigned(assignment: bytes) -> str:
    try:
        partitions = decode_assignment(assignment).partitions if assignment else ()
    except RaftKafkaError:
        return f"{len(assignment)} bytes"  # the members are not consumers
    return ", ".join([f"{topic}-{partition}" for topic, partition in partitions]) or "no partition"
