"""Checks the invariants of the driver that no response shows: memory, the length of a step, and what observers see."""

from __future__ import annotations

from collections import Counter
from contextlib import ExitStack
from typing import Any, Final, Self
from unittest.mock import patch

from raftkafka.adapters.metrics.prometheus import PrometheusProbe
from raftkafka.broker.replication.gathering import Gathering
from raftkafka.model.context import RequestContext
from tests.simulation.streams.scene import Scene
from tests.simulation.streams.wire import Wire

# The limits are written out, so that a change of the product's constants is noticed.
STEP_FRAMES_MAX: Final = 64
UNRESERVED_MAX_BYTES: Final = 72 << 10
"""What a transport holds before it pauses, and room for all but the records of the responses behind that."""
DRIVEN: Final = ("Produce", "Fetch", "OffsetCommit")


class Checks(ExitStack):
    """Watches the nodes while it is entered."""

    def __init__(self, scene: Scene, violations: list[str]) -> None:
        super().__init__()
        self._scene = scene
        self._violations = violations
        self.follower_responses = 0
        """Those of node 2. Their number depends on which writes share a round."""

    def __enter__(self) -> Self:
        note_answer, count_frames, drain = Gathering.note_answer, PrometheusProbe.plain_frames, Wire.drain

        def counted_answer(gathering: Gathering, follower: Any) -> None:
            self.follower_responses += follower == 1
            note_answer(gathering, follower)

        def checked_frames(probe: PrometheusProbe, api: str, count: int, **more: Any) -> None:
            if count > STEP_FRAMES_MAX:
                self._violations.append(f"turns: one step serves {count} frames")
            count_frames(probe, api, count, **more)

        def checked_drain(wire: Wire) -> None:
            account = wire.protocol._context.fetch_account
            unsent = wire.get_write_buffer_size() + wire.protocol._responses.bytes
            unreserved = unsent - (0 if account is None else account.held_bytes)
            if unreserved > UNRESERVED_MAX_BYTES and not wire.is_closing():
                self._violations.append(f"memory: {unreserved} unsent bytes count against no budget")
            drain(wire)

        self.enter_context(patch.object(Gathering, "note_answer", counted_answer))
        self.enter_context(patch.object(PrometheusProbe, "plain_frames", checked_frames))
        self.enter_context(patch.object(Wire, "drain", checked_drain))
        return self


class Watcher:
    """Implements `Interceptor`, as a test cluster does. It wants the clients' requests while the scene says so."""

    def __init__(self, scene: Scene) -> None:
        self._scene = scene
        self._asked: Counter[str] = Counter()
        self._wanted: Counter[str] = Counter()
        self._dispatched: Counter[str] = Counter()

    def wants(self, context: RequestContext, api: type) -> bool:
        if context.is_node:
            return False
        self._asked[context.client_id] += 1
        self._wanted[context.client_id] += self._scene.needs_dispatch
        return self._scene.needs_dispatch

    def wrap(self, dispatch: Any, services: object) -> Any:
        def watched(context: RequestContext, request: object) -> object:
            self._dispatched[context.client_id] += type(request).__name__ in DRIVEN
            return dispatch(context, request)

        return watched

    def closed(self, *_: object) -> None: ...

    def violations(self) -> list[str]:
        """A sampler's share is exact only if it is asked once for each request."""
        found = []
        for client in self._scene.clients:
            asked, wanted, dispatched = [each[client.name] for each in (self._asked, self._wanted, self._dispatched)]
            answered = sum([each.api in DRIVEN for each in client.events])
            if not answered <= asked <= sum([client.sent[api] for api in DRIVEN]):
                found.append(f"observers: asked {asked} times for the {answered} answered requests of {client.name}")
            if dispatched != wanted:
                found.append(f"observers: {dispatched} requests of {client.name} are dispatched, and {wanted} wanted")
        return found
