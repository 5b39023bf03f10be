"""The coordinator of a group."""

from __future__ import annotations

from random import Random
from typing import Final

from raftkafka.client.connection.coordinator import LATER, LOOK_S, MOVED, PURPOSE, KeyCoordinator
from raftkafka.client.connection.router import Router
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.backoff import Backoff
from raftkafka.model.ids import GroupId

__all__ = ["JOIN_PURPOSE", "LATER", "LOOK_S", "MOVED", "PURPOSE", "Coordinator"]

JOIN_PURPOSE: Final = "join"
"""A separate connection for requests that wait for all members, which would block heartbeats."""


class Coordinator(KeyCoordinator):
    """The coordinator of one group."""

    def __init__(
        self, *, router: Router, group_id: GroupId, backoff: Backoff, random: Random, request_timeout_s: float
    ) -> None:
        super().__init__(
            router=router,
            key=group_id,
            key_type=KEY_TYPE_GROUP,
            backoff=backoff,
            random=random,
            request_timeout_s=request_timeout_s,
        )
