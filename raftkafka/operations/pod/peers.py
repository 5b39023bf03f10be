"""Asks other pods directly, with the cluster secret, before or without a node of our own."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from raftkafka.client.types import OldReleaseError
from raftkafka.model.api import Request, Response
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.as_node import as_node
from raftkafka.operations.pod.release import CLIENT_PORT, Release, write_whole

ANSWER_TIMEOUT_S: Final = 8.0
"""A node without a controller first waits for one, and then answers from what it knows."""


def login_file(release: Release, node_id: int) -> str:
    """Write settings with which `--server-properties` connects to the pod `node_id`, and return their path."""
    path = Path(release.scratch, "login.properties")
    write_whole(path, release.settings(node_id, release.founders).encode())
    return str(path)


class Peers:
    """`reasons` says for each pod why its last request failed. The constructor raises ConfigurationError."""

    def __init__(self, release: Release, node_id: int) -> None:
        self._release = release
        _, self._connect = as_node(login_file(release, node_id))
        self.reasons: dict[int, str] = {}
        self.has_met_old_release = False

    async def ask[Reply: Response](self, node_ids: Iterable[int], request: Request[Reply]) -> dict[int, Reply]:
        """The responses of the pods that respond."""
        asked = list(node_ids)
        answers = await asyncio.gather(*[self._ask_one(each, request) for each in asked])
        return {node_id: answer for node_id, answer in zip(asked, answers, strict=True) if answer is not None}

    async def _ask_one[Reply: Response](self, node_id: int, request: Request[Reply]) -> Reply | None:
        try:
            async with asyncio.timeout(ANSWER_TIMEOUT_S):
                channel = await self._connect(self._release.host(node_id), CLIENT_PORT)
                try:
                    return await channel.request(request)
                finally:
                    channel.abort()
        except (RaftKafkaError, OSError) as error:
            self.has_met_old_release |= isinstance(error, OldReleaseError)
            self.reasons[node_id] = str(error) or f"{self._release.host(node_id)} does not answer"
            return None
