"""What the outlet tells the memory of fetches about a slow client."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

from raftkafka.listeners.clients import outlet as outlet_module
from raftkafka.listeners.clients.outlet import Outlet
from raftkafka.listeners.clients.responses import ResponseQueue


async def test_a_client_that_reads_a_part_of_a_write_has_not_stalled(monkeypatch):
    monkeypatch.setattr(outlet_module, "PROGRESS_EVERY_S", 0)
    responses, reserved = ResponseQueue(in_flight_max=100, unsent_max_bytes=1 << 20), Mock()
    outlet = Outlet(responses, unsent_max_bytes=1 << 26, wake=Mock(), sender=None)
    transport = Mock(spec=asyncio.Transport)
    transport.is_closing.return_value = False
    transport.write.side_effect = lambda _: outlet.pause_writing()
    outlet.attach(transport)

    async def reports_at(unsent_bytes):
        transport.get_write_buffer_size.return_value = unsent_bytes
        for _ in range(10):
            await asyncio.sleep(0)
        return reserved.moved.call_count

    transport.get_write_buffer_size.return_value = 900_000
    responses.add(Mock(), [bytes(900_000)], reserved)
    outlet.send()
    assert await reports_at(900_000) == 0
    assert await reports_at(800_000) == 1
    assert await reports_at(800_000) == 1
    outlet.detach()
    assert await reports_at(0) == 1
