"""Tells the story of the records that one node delivers to share groups.

Deliveries come from responses. What ends a delivery comes from the node's state, because no request shows a lock that
times out or a dead letter.
"""

from __future__ import annotations

from typing import Final

from raftkafka.coordinators.rules.shares.spans import Span
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch, ShareFetchResponse
from raftkafka.model.ids import MemberId
from raftkafka.testing.story import Story

_MEMBERS_MAX: Final = 10_000
_BY_THE_MEMBER: Final = {
    "accepted": "accepts {records} in {group}",
    "released": "releases {records} in {group}",
    "rejected": "rejects {records} in {group}",
    "abandoned": "ends its session in {group}, which releases {records}",
    "timed_out": "loses {records} in {group}: the lock has timed out",
}


class ShareNarrator:
    def __init__(self, story: Story, services: Services) -> None:
        self._story = story
        self._services = services
        self._clients: dict[MemberId, str] = {}
        self._obstacles: dict[str, str] = {}

    def asked(self, client: str, request: ShareFetch | ShareAcknowledge) -> None:
        self._clients[request.member_id] = client
        if len(self._clients) > _MEMBERS_MAX:
            del self._clients[next(iter(self._clients))]
        if request.is_renew_ack:
            self._story.tell(client, f"asks to renew its locks in group {request.group_id}")

    def delivered(self, client: str, request: ShareFetch, response: ShareFetchResponse) -> None:
        for row in response.partitions:
            for each in row.acquired:
                place = f"{self._services.store.topic_name(row.topic_id)}-{row.partition}"
                records = _records(place, each.first_offset, each.last_offset)
                self._story.tell(
                    client, f"acquires {records} in group {request.group_id}, delivery {each.delivery_count}"
                )

    def ended(self, share: SharePartition, outcome: str, span: Span) -> None:
        records, group = _records(_place(share), span.first, span.last), f"group {share.group_id}"
        if outcome in _BY_THE_MEMBER:
            action = _BY_THE_MEMBER[outcome].format(records=records, group=group)
            self._story.tell(self._clients.get(span.holder, "a client"), action)
        elif outcome == "exhausted":
            self._story.tell(group, f"gives up {records} after {span.deliveries} deliveries")
        elif outcome == "given_up":
            self._story.tell(group, f"drops {records} without a dead letter")
        elif outcome == "expired":
            self._story.tell(group, f"loses {records}, which the topic has deleted")
        elif outcome == "archived" and (topic := share.settings.dead_letter_topic):
            letters = "a dead letter" if span.size == 1 else "dead letters"
            self._story.tell(group, f"writes {letters} for {records} to {topic}")

    def tell_obstacles(self) -> None:
        obstacles = {each.name: each for each in self._services.shares.table if each.obstacle is not None}
        for name, share in obstacles.items():
            if self._obstacles.get(name) != share.obstacle:
                action = f"cannot write the dead letters of {_place(share)}: {share.obstacle}"
                self._story.tell(f"group {share.group_id}", action)
        self._obstacles = {name: share.obstacle or "" for name, share in obstacles.items()}


def _place(share: SharePartition) -> str:
    return f"{share.partition.topic}-{share.partition.topic_partition.partition}"


def _records(place: str, first: int, last: int) -> str:
    return f"offset {first} of {place}" if first == last else f"offsets {first} to {last} of {place}"
