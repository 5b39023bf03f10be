"""Takes the fetches of Kafka's consumers, with a session or without. Layer 4."""

from __future__ import annotations

from typing import Any

from raftkafka.broker.fetch.session import Topics
from raftkafka.listeners.clients.plain.fetch import FetchTaker, Outcome
from raftkafka.listeners.clients.plain.frames import PlainFrames
from raftkafka.listeners.clients.plain.round import Step
from raftkafka.listeners.clients.plain.sessionless import Sessionless
from raftkafka.model.api.fetch import Fetch, PlainEntry
from raftkafka.wire.kafka import plain_fetch

_KAFKA_IDS, _KAFKA_NAMES = Topics.KAFKA_IDS, Topics.KAFKA_NAMES


class KafkaFetchTaker(FetchTaker):
    __slots__ = ("_frame", "_sessionless")

    def __init__(self, frames: PlainFrames) -> None:
        super().__init__(frames)
        self._sessionless = Sessionless(frames.broker, frames.context, frames.parking)
        self._frame: plain_fetch.PlainFetch | None = None

    def detach(self) -> None:
        self._sessionless.forget()
        super().detach()

    def _forget(self) -> None:
        self._frame = None
        FetchTaker._forget(self)

    def _attempt(self, view: memoryview, room_bytes: int, step: Step) -> Outcome:
        outcome: Any = self._request is None and self._sessionless.answer(view, room_bytes, step)
        if outcome is False:
            return self._attempt_in_session(view, room_bytes, step)
        if type(outcome) is list:
            self._frames.quiet_entries = outcome
            return None
        return outcome  # type: ignore[no-any-return]

    def _read(self, view: memoryview) -> tuple[Fetch, Topics] | None:
        frames = self._frames
        frame = plain_fetch.read(view, frames.context.client_id)
        if frame is None or (request := plain_fetch.request_of(frame, frames.broker.store)) is None:
            return None
        self._frame = frame
        return request, _KAFKA_IDS if frame.form.has_topic_ids else _KAFKA_NAMES

    def _write(self, entries: list[PlainEntry]) -> bytes:
        assert self._frame is not None
        return plain_fetch.write_news(self._frame, entries, self._frames.broker.store)
