"""Warns why a broker cannot read from its object store. Readers retry, and the refusal has no message."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from typing import Final

from raftkafka.client.connection.pool import Channel
from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import RaftKafkaError

_log = logging.getLogger("raftkafka.client")

ASK_EVERY_S: Final = 5.0


class UnreadableTopics:
    def __init__(self) -> None:
        self._refusals: dict[str, tuple[float, str | None]] = {}

    def why(self, topic: str) -> str | None:
        """The reason for a recent refusal."""
        asked_at, reason = self._refusals.get(topic, (0.0, None))
        return reason if asyncio.get_running_loop().time() - asked_at < 3 * ASK_EVERY_S else None

    def refused(self, channel: Channel, place: TopicPartition) -> None:
        """The broker has responded with KAFKA_STORAGE_ERROR."""
        from raftkafka.model.api.tiers import DescribeTiers, DescribeTiersResponse

        def told(answer: object) -> None:
            for each in answer.problems if isinstance(answer, DescribeTiersResponse) else ():
                if (each.work, each.topic, each.partition) == ("read", *place):
                    if (reason := f"{place} cannot be read: {each.text}") != self.why(topic):
                        _log.warning("%s", reason)
                    self._refusals[topic] = now, reason

        topic, now = place.topic, asyncio.get_running_loop().time()
        if topic not in self._refusals or now - self._refusals[topic][0] >= ASK_EVERY_S:
            self._refusals[topic] = now, self.why(topic)
            with suppress(RaftKafkaError):
                channel.ask(DescribeTiers(topics=(topic,)), timeout_s=ASK_EVERY_S, on_answer=told)
