"""Takes the Produce, Fetch and OffsetCommit frames of one connection through their servers, and queues the responses.

The same steps run in a round, which cannot pause, and in the connection's job, which can. The `Exchange` first admits a
frame if the login, the client id or the node's readiness is in doubt. Invariants: frames take effect and are answered in
the order of their arrival, and only while no limit of the connection is reached.
"""

import asyncio
from collections.abc import Callable
from typing import Any, Final

from raftkafka.listeners.clients.driver.node import SERVERS, DrivenNode, new_server
from raftkafka.listeners.clients.driver.round import POLLED_MAX_S, STEP_COST, Round, Step
from raftkafka.listeners.clients.driver.server import Server
from raftkafka.listeners.clients.outlet import Outlet
from raftkafka.listeners.clients.responses import ResponseQueue, Slot
from raftkafka.listeners.held_bytes import LIGHT_BYTES
from raftkafka.listeners.receive_buffers import ReceiveBuffer
from raftkafka.model.errors import ProtocolError
from raftkafka.model.file_region import FileRegion
from raftkafka.model.table import Table

_KAFKA_KEY_AT: Final = 5
_NATIVE_KEY_AT: Final = 9
"""The byte of a frame that chooses its server, which checks the rest of the header."""
_LIGHT_BYTES: Final = LIGHT_BYTES
_STEP_COST: Final = STEP_COST
_FRAME_COST: Final = STEP_COST // 64
"""Even a frame without rows takes some time."""


class Driver:
    """`owner` is the connection, and `exchange` its `Exchange`. Servers may read the public attributes."""

    def __init__(self, owner: Any, exchange: Any, shared: Any, *, buffer: ReceiveBuffer, outlet: Outlet) -> None:
        self.owner = owner
        self.exchange = exchange
        self.context = exchange.context
        self.responses: ResponseQueue = exchange.responses
        self.outlet = outlet
        self.node: DrivenNode = shared.driven
        self.speaks_kafka = False
        self.round: Round | None = None
        """Set while the driver has served the last frame. The connection's next bytes then join this round."""
        self.finished: list[_Answer] = []
        """Their tables have got their last result, and are not encoded yet."""
        self.is_observed = False
        """An observer wants the first frame. The exchange resets this when it has dispatched that."""
        self._has_asked = False  # no observer wants the first frame
        self._record_writes = 0
        self._shared = shared
        self._buffer = buffer
        self._waits: set[str] = exchange.waits
        self._login = exchange.authentication.state
        self._now = asyncio.get_running_loop().time
        self._servers: dict[int, Server] = {}
        self._is_detached = shared.driven is None

    def detach(self) -> None:
        """The responses are dropped, and no frame is offered again."""
        detached, self._servers, self.round, self._is_detached = self._servers, {}, None, True
        for each in detached.values():
            each.detach()
        self.finished.clear()

    def release(self) -> None:
        """The connection has ended, and is detached."""
        self.owner = self.exchange = None

    # In the job

    def take(self, view: memoryview, is_admitted: bool) -> bool:
        """Serve the first frame of `view`. False leaves it to the exchange. May pause."""
        self.round = None
        if (server := self._server_for(view)) is None:
            return False
        own_round = self._shared.rounds[self.context.is_node]
        step = own_round.new_step()  # rounds run during a pause
        is_taken = self._serve_frames(server, view, step, True, is_admitted)
        step.end()
        if is_taken and not self._is_detached:
            self.round = own_round
        return is_taken

    def stop_rounds(self) -> None:
        """The exchange sees the next frame."""
        self.round = None

    def _server_for(self, view: memoryview) -> Server | None:
        key_at = _KAFKA_KEY_AT if self.speaks_kafka else _NATIVE_KEY_AT
        if len(view) <= key_at or self.is_observed:
            return None
        key = view[key_at]
        server = self._servers.get(key)
        if server is None and key in SERVERS and not self._is_detached:
            server = self._servers[key] = new_server(key, self)
        return server

    def encode_finished(self) -> None:
        """May pause."""
        while self.finished:
            self._answer(self.finished.pop(0), True)

    # In a round

    def take_in_round(self, step: Step, writes: list[Any]) -> None:
        """As the job. What that checks before `take` still holds, because the exchange has seen no request since."""
        if self.round is None:
            self.leave_round()
            return
        try:
            while self.finished:
                answer = self.finished[0]
                if not answer.is_small():
                    break
                del self.finished[0]
                self._answer(answer, False)
            if self._buffer.unread_bytes:
                view = self._buffer.unread()
                if not self._is_full() and (server := self._server_for(view)) is not None:
                    self._serve_frames(server, view, step, False, False)
        except Exception:  # noqa: BLE001 - a bug is logged and closes only this connection
            self.owner.on_bug()
            return
        responses, is_sent = self.responses, False
        if responses.sendable_bytes:
            if (
                self.outlet.backlog_bytes
                or self.outlet.is_closed
                or responses.bytes >= _LIGHT_BYTES
                or (responses.reserved and FileRegion in map(type, responses.sendable))
            ):
                self.owner.wake()
            else:
                is_sent = True
                self._record_writes += bool(responses.reserved)
                writes.append(
                    (self._write_records if responses.reserved else self.outlet.write, responses.take_joined())
                )
        if self.finished or self._buffer.unread_bytes:
            self.owner.wake()
        elif is_sent and not responses.slots and step.began - self.exchange.active_at < POLLED_MAX_S:
            step.is_answered = True

    def _write_records(self, content: bytes) -> None:
        """A step may write to a connection twice. The memory of both responses stays reserved until the second."""
        self._record_writes -= 1
        self.outlet.write(content)
        if not self._record_writes and not self.outlet.backlog_bytes:
            self.responses.confirm_sent()

    def _is_full(self) -> bool:
        """A call costs more than to see that no limit can be reached."""
        is_busy = self._waits or self.responses.slots or self.responses.bytes or self.outlet.backlog_bytes
        return bool(is_busy) and self.exchange.is_full()

    def leave_round(self) -> None:
        if self.finished or self._buffer.unread_bytes or self.responses.sendable_bytes:
            self.owner.wake()

    def run_in_round(self, work: Callable[[], int]) -> None:
        """As `Round.wake`, in the round of this connection."""
        (self.round or self._shared.rounds[self.context.is_node]).wake(work)

    # In both

    def _serve_frames(self, server: Server, view: memoryview, step: Step, may_pause: bool, is_admitted: bool) -> bool:
        """Serve the leading frames of one API. True if there was one."""
        if not is_admitted and (step.began >= self._login.served_until or not step.has_started):
            return False
        data, at = view, 0
        key_at, size_max = _KAFKA_KEY_AT if self.speaks_kafka else _NATIVE_KEY_AT, server.session.request_max_bytes
        server.open(view)
        try:
            while len(data) - at > key_at and data[at + key_at] == data[key_at]:
                size = data[at] * 0x100_0000 + data[at + 1] * 0x1_0000 + data[at + 2] * 0x100 + data[at + 3]
                end = at + 4 + size
                if size > size_max or end > len(data) or (self.speaks_kafka and data[at + 4]):
                    break
                if not self._serve_frame(server, at, end, step, may_pause, is_admitted):
                    break
                at, is_admitted = end, False
                if at == len(data) or may_pause or step.cost >= _STEP_COST or self._waits or self._is_at_limit():
                    break
        finally:
            server.close()
        if at:
            self._buffer.consume(at)
            self.exchange.active_at = step.began
            if at >= _LIGHT_BYTES:
                self.owner.report_held()
        return at > 0

    def _is_at_limit(self) -> bool:
        return self.responses.is_at_limit(self.outlet.backlog_bytes)

    def _serve_frame(  # noqa: PLR0917 - compiled calls are positional
        self, server: Server, start: int, end: int, step: Step, may_pause: bool, is_admitted: bool
    ) -> bool:
        context = self.context
        try:
            table = server.read(start, end, may_pause)
        except ProtocolError:
            return False  # the job has higher limits, and the exchange reports what is wrong
        table.may_pause, table.now_ms, table.has_lease = may_pause, step.now_ms, step.has_lease
        server.locate(table)
        if not is_admitted and (table.may_be_held or table.client_id != context.client_id):
            return False
        if self.node.observers and self._is_wanted(server):
            return False
        context.kafka_version = table.kafka_version
        is_metered = self.node.quotas.active and not context.is_node
        is_served = self._serve_timed(server, table) if is_metered else server.serve(table)
        step.cost += max(table.cost, _FRAME_COST)
        if not is_served:
            return False
        self._has_asked = False
        step.count(server, self.speaks_kafka, table)
        if table.is_waiting:
            answer = table.on_done = _Answer.__new__(_Answer)
            answer.begin(self, server, table, self.responses.reserve(server.stand_in, table, table.parts), step.began)
        else:
            step.count_answer(server, table)
            table.may_pause = may_pause
            self._respond(server, table, None)
        if context.appending is not None:
            self.exchange.await_append(server.stand_in, end - start)
        if context.throttled_s:
            self.owner.mute()
        return True

    def _serve_timed(self, server: Server, table: Table) -> bool:
        is_served, throttle_ms = self.node.quotas.timed(self.context, server.serve, table)
        table.throttle_ms = max(table.throttle_ms, throttle_ms)
        return is_served

    def _is_wanted(self, server: Server) -> bool:
        """A frame that is offered again gets no second chance to be sampled."""
        if not self._has_asked:
            for each in self.node.observers:
                self.is_observed = self.is_observed or each.wants(self.context, server.api)
            self._has_asked = not self.is_observed
        return self.is_observed

    # Responses

    def note_finished(self, answer: _Answer) -> None:
        """The response leaves after this call, whose caller may be changing a partition."""
        if self._is_detached:
            return
        self.finished.append(answer)
        if self.round is not None and self.owner.is_steady():
            self.round.join(self)
        else:
            self.owner.wake()

    def _answer(self, answer: _Answer, may_pause: bool) -> None:
        table = answer.table
        table.may_pause = may_pause
        self._shared.probe.request(answer.server.name, table.error_code(), self._now() - answer.arrived)
        if self.context.throttled_s:
            self.owner.mute()
        self._respond(answer.server, table, answer.slot)

    def _respond(self, server: Server, table: Table, slot: Slot | None) -> None:
        frame = server.write(table)
        if frame is None:
            self.owner.close()
        if slot is not None:
            self.responses.fill(slot, frame or [], table.reserved)
        elif frame:
            self.responses.add(server.stand_in, frame, table.reserved)
        if self.responses.bytes >= _LIGHT_BYTES:
            self.owner.report_held()


class _Answer:
    """A response that waits for the results of its table, which calls it."""

    def begin(self, driver: Driver, server: Server, table: Table, slot: Slot, arrived: float) -> None:
        self.driver, self.server, self.table, self.slot, self.arrived = driver, server, table, slot, arrived

    def is_small(self) -> bool:
        return self.server.is_small(self.table)

    def __call__(self) -> None:
        self.driver.note_finished(self)
