from types import SimpleNamespace

import pytest

from raftkafka.broker.responses.pending import Pending
from raftkafka.listeners.clients.responses import ResponseQueue


def request(parts=1):
    return SimpleNamespace(parts=parts)


def sent(queue, max_bytes=100):
    return b"".join(queue.take(max_bytes))


def test_responses_leave_in_the_order_of_their_requests():
    queue = ResponseQueue(in_flight_max=100, unsent_max_bytes=1 << 20)
    queue.add(request(), [b"a"])
    second, third = queue.reserve(request(parts=5), None), queue.reserve(request(), None)
    queue.add(request(), [b"d", b"d"])
    queue.fill(third, [b"c"])
    assert sent(queue) == b"a"
    assert (len(queue.slots), queue.parts, queue.bytes, queue.sendable_bytes) == (3, 7, 3, 0)
    queue.fill(second, [b"b"])
    assert sent(queue) == b"bcdd"
    assert (queue.parts, queue.bytes, len(queue.slots)) == (0, 0, 0)


@pytest.mark.parametrize("max_bytes", range(1, 12))
def test_frames_are_taken_in_pieces_of_a_bounded_size(max_bytes):
    queue = ResponseQueue(in_flight_max=100, unsent_max_bytes=1 << 20)
    queue.add(request(), [b"012", b"", memoryview(b"3456")])
    queue.add(request(), [bytearray(b"789")])
    pieces = []
    while queue.sendable_bytes:
        pieces.append(sent(queue, max_bytes))
    assert pieces == [b"0123456789"[at : at + max_bytes] for at in range(0, 10, max_bytes)]
    assert queue.bytes == 0


async def test_dropping_the_queue_cancels_its_pending_responses():
    queue, pending = ResponseQueue(in_flight_max=100, unsent_max_bytes=1 << 20), Pending()
    queue.add(request(), [b"a"])
    queue.reserve(request(), pending)
    queue.add(request(), [b"c"])
    queue.drop()
    assert pending.cancelled()
    assert (sent(queue), len(queue.slots), queue.parts, queue.bytes) == (b"", 0, 0, 0)
