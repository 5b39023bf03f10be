"""Delays the next request of a librdkafka consumer whose queue would otherwise fill up (docs/design/fetch.md)."""

import asyncio

from raftkafka.model.consumer_pace import ConsumerPace, is_librdkafka
from raftkafka.model.context import RequestContext
from raftkafka.ports.probe import Probe


class Pacing:
    def __init__(self, probe: Probe) -> None:
        self._probe = probe
        self._now = asyncio.get_running_loop().time

    def on_backlog(self, context: RequestContext, records: int, size_bytes: int, asked_at: float) -> None:
        """A Kafka client gets a response that leaves more to read."""
        if not is_librdkafka(context.software[0]):
            return
        now = self._now()
        if context.pace is None:
            context.pace = ConsumerPace(now)
        if delay_s := context.pace.delay_s(records=records, size_bytes=size_bytes, asked_at=asked_at, now=now):
            self._probe.fetch_paced(delay_s)
            context.throttled_s = max(context.throttled_s, delay_s)
