"""Fetches from one broker of another cluster, singly or in a session (KIP-227)."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any, Final

from raftkafka.adapters.source.connection import BrokerConnection, Runs
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_session import next_epoch
from raftkafka.model.ids import NO_TOPIC_ID, TopicId
from raftkafka.model.slices import sliced
from raftkafka.ports.source import Received, TopicPartitionTuple, Wanted
from raftkafka.wire.kafka import client as wire

FETCHES_WITHOUT_SESSION: Final = 8
"""A session takes one of the broker's slots for minutes after its connection has closed, so a short stream begins none."""
_NO_SESSION: Final = -1


class SessionStream:
    """Implements `ports.source.FetchStream`. It sends only the rows that have changed, unless the broker keeps no
    session for it.
    """

    def __init__(self, connection: BrokerConnection, run: Runs) -> None:
        self.is_throttled = False
        self._connection = connection
        self._run = run
        self._rows: dict[TopicPartitionTuple, Wanted] = {}
        self._changed: dict[TopicPartitionTuple, Wanted] = {}
        self._forgotten: dict[TopicPartitionTuple, Wanted] = {}
        self._names: dict[TopicId, str] = {}
        self._without_id = 0
        self._session_id = self._epoch = 0
        self._api = wire.FETCH
        self._fetches = 0

    def want(self, place: TopicPartitionTuple, wanted: Wanted) -> None:
        # A broker serves a full request in its order, so a partition that has just been served goes last.
        before = self._rows.pop(place, None)
        self._without_id += (wanted.topic_id == NO_TOPIC_ID) - (before is not None and before.topic_id == NO_TOPIC_ID)
        self._rows[place] = self._changed[place] = wanted
        self._names[wanted.topic_id] = place[0]

    def forget(self, place: TopicPartitionTuple) -> None:
        if (before := self._rows.pop(place, None)) is not None:
            self._without_id -= before.topic_id == NO_TOPIC_ID
            self._changed.pop(place, None)
            self._forgotten.setdefault(place, before)
            if not self._rows:
                self._epoch = self._fetches = 0  # the next request is a full one, which the broker serves in its order

    async def fetch(self, *, max_wait_ms: int, max_bytes: int) -> dict[TopicPartitionTuple, Received]:
        # With ids, a topic that was created again cannot pass for the old one.
        by_id = not self._without_id and await self._connection.serves(wire.FETCH_BY_ID)
        api = wire.FETCH_BY_ID if by_id else wire.FETCH
        if api is not self._api:
            self._api, self._epoch = api, 0
        epoch, self._epoch = self._epoch, 0  # any failure ends the session
        self._fetches += 1
        fields = await self._run(partial(self._request, epoch, max_wait_ms))
        response = await self._connection.request(api, min_bytes=1, max_bytes=max_bytes, **fields)
        self.is_throttled = bool(response["throttle_time_ms"])
        if epoch and response["error_code"]:
            self._session_id = 0
            return {}
        if response["error_code"]:
            raise ApiError(response["error_code"], f"{self._connection.address} refuses a fetch")
        if not epoch:
            self._session_id = response["session_id"] or 0
        # A broker whose cache is full, or that throttles a full fetch, begins no session.
        self._epoch = next_epoch(epoch) if self._session_id and response["session_id"] else 0
        return await self._run(partial(received, response, self._names))

    def _request(self, epoch: int, max_wait_ms: int) -> dict[str, Any]:
        changed, forgotten = self._changed, self._forgotten
        self._changed, self._forgotten = {}, {}
        if not epoch:
            changed, forgotten = self._rows, {}
            self._names = {each.topic_id: place[0] for place, each in sliced(changed.items())}
        elif again := [each for each in forgotten if each in changed]:
            # The broker would apply the removal last. Adding the partition afresh also makes it repeat its offsets.
            self._changed = {each: changed.pop(each) for each in again}
            max_wait_ms = 0
        dropped: dict[tuple[str, TopicId], list[int]] = {}
        for (name, index), each in sliced(forgotten.items()):
            dropped.setdefault((name, each.topic_id), []).append(index)
        return {
            "max_wait_ms": max_wait_ms,
            "session_id": self._session_id,
            "session_epoch": epoch if self._fetches > FETCHES_WITHOUT_SESSION else _NO_SESSION,
            "topics": fetch_topics(changed),
            "forgotten": [{"name": key[0], "topic_id": key[1], "partitions": each} for key, each in dropped.items()],
        }

    def close(self) -> None:
        self._connection.close()


def fetch_topics(rows: Mapping[TopicPartitionTuple, Wanted]) -> list[wire.Message]:
    """The topics of a Fetch request, with the partitions in the order of `rows`."""
    topics: list[wire.Message] = []
    for (name, index), each in sliced(rows.items()):
        if not topics or topics[-1]["name"] != name or topics[-1]["topic_id"] != each.topic_id:
            topics.append({"name": name, "topic_id": each.topic_id, "partitions": []})
        topics[-1]["partitions"].append(
            {
                "partition": index,
                "current_leader_epoch": each.leader_epoch,
                "fetch_offset": each.offset,
                "max_bytes": each.max_bytes,
            }
        )
    return topics


def received(response: wire.Message, names: Mapping[TopicId, str]) -> dict[TopicPartitionTuple, Received]:
    """The partitions of a Fetch response. `names` are needed if it has topic ids."""
    found = {}
    for topic in response["topics"]:
        name = topic["name"] or names.get(topic["topic_id"], "")
        for each in sliced(topic["partitions"]):
            code = each["error_code"]
            found[name, each["partition"]] = Received(
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if code is ErrorCode.UNKNOWN_TOPIC_ID else code,
                each["high_watermark"],
                each["log_start_offset"],
                each["records"],
                (each["aborted"] and tuple([(one["producer_id"], one["first_offset"]) for one in each["aborted"]]))
                or (),
            )
    return found
