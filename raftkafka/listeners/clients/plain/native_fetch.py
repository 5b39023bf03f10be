"""Takes the fetches of followers and of raftkafka's own consumers, which both use sessions. Layer 4."""

from __future__ import annotations

from raftkafka.broker.fetch.session import Topics
from raftkafka.listeners.clients.plain.fetch import FetchTaker
from raftkafka.model.api.fetch import Fetch, PlainEntry
from raftkafka.model.errors import ProtocolError
from raftkafka.wire.native.fixed_fetch import pack_plain_response

_NATIVE_IDS = Topics.NATIVE_IDS


class NativeFetchTaker(FetchTaker):
    __slots__ = ("_ids",)

    _attempt = FetchTaker._attempt_in_session

    def _read(self, view: memoryview) -> tuple[Fetch, Topics] | None:
        try:
            [incoming], _, _ = self._frames.exchange.session.receive(view, 1)
        except ProtocolError:
            return None
        if type(incoming.request) is not Fetch or incoming.client_id != self._frames.context.client_id:
            return None
        self._ids = incoming.correlation_id, incoming.request.session_id
        return incoming.request, _NATIVE_IDS

    def _write(self, entries: list[PlainEntry]) -> bytes:
        return pack_plain_response(*self._ids, entries)
