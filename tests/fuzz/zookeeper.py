"""Fuzzes the server's session with mutated ZooKeeper frames. `make fuzz` runs it; the unit tests run a part of it.

The session may raise only ProtocolError. A frame may retain AMPLIFICATION_MAX times its size in memory. Every complete
request gets a response, which is an error if the session cannot decode it. A failure prints the seed and the bytes.
"""

from __future__ import annotations

import argparse
import random
import struct
import sys
import time
import tracemalloc
from collections import Counter
from collections.abc import Sequence

from raftkafka.model.errors import ProtocolError
from raftkafka.model.zookeeper import ops
from raftkafka.model.zookeeper import requests as rq
from raftkafka.model.zookeeper.acl import OPEN_ACL, Acl
from raftkafka.model.zookeeper.events import AddWatchMode, WatcherType
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.sessions import ConnectRequest, ConnectResponse
from raftkafka.wire.zookeeper.four_letter_words import Word
from raftkafka.wire.zookeeper.session import FRAME_MAX_BYTES, ClientSession, ServerSession

AMPLIFICATION_MAX = 40
"""Bytes of memory per frame byte. The worst case is an ACL of empty entries: 12 bytes become 100 plus a reference."""
MEASURED_EVERY = 50
FREE_BYTES = 16 << 10
"""The memory that a session may use for any frame, however short."""

_ACL = (Acl(perms=31, scheme="digest", id="user:hash"), *OPEN_ACL)
_CREATES = tuple(
    ops.Create(path=f"/kafka-manager/n{mode.value}", data=b"data", acl=_ACL, mode=mode, with_stat=with_stat)
    for mode in CreateMode
    for with_stat in (False, True)
)
REQUESTS: tuple[rq.Request, ...] = (
    *_CREATES,
    ops.Delete(path="/a/b", version=3),
    ops.SetData(path="/brokers/topics/t", data=b'{"version":1,"partitions":{"0":[1,2]}}', version=4),
    ops.SetData(path="/large", data=bytes(20_000)),
    ops.SetAcl(path="/a", acl=_ACL),
    ops.Check(path="/a", version=2),
    ops.Multi(
        operations=(*_CREATES[:4], ops.Check(path="/a"), ops.Delete(path="/b"), ops.SetData(path="/c", data=None))
    ),
    rq.Exists(path="/a", watch=True),
    rq.GetData(path="/zookeeper/config", watch=True),
    rq.GetChildren(path="/brokers/ids", watch=True),
    rq.GetChildren(path="/brokers/ids", with_stat=True),
    rq.GetAcl(path="/a"),
    rq.GetEphemerals(prefix="/a"),
    rq.GetAllChildrenNumber(path="/"),
    rq.MultiRead(reads=(rq.GetData(path="/a"), rq.GetChildren(path="/b"))),
    rq.Sync(path="/"),
    rq.SetWatches(relative_zxid=7, data=("/a", "/b"), exist=("/c",), child=("/d",)),
    rq.SetWatches(relative_zxid=7, data=("/a",) * 500, persistent=("/e",), persistent_recursive=("/f",)),
    rq.AddWatch(path="/a", mode=AddWatchMode.PERSISTENT_RECURSIVE),
    rq.CheckWatches(path="/a", kind=WatcherType.ANY),
    rq.RemoveWatches(path="/a", kind=WatcherType.DATA),
    rq.Auth(scheme="digest", auth=b"user:secret"),
    rq.WhoAmI(),
    rq.Sasl(token=b"token"),
    rq.Reconfig(joining="server.1=a", leaving="", new_members="", config_id=-1),
    rq.Ping(),
    rq.CloseSession(),
    rq.Unknown(op_code=99),
)
_CONNECTS = tuple(
    ClientSession.encode_connect(
        ConnectRequest(timeout_ms=10_000, session_id=session_id, password=bytes(16), read_only=read_only)
    )
    for session_id in (0, 0x1000_0000_0001)
    for read_only in (False, True)
)
_FRAMES = tuple(ClientSession().encode_request(number, request) for number, request in enumerate(REQUESTS))
_OPENINGS = (*_CONNECTS, *(word.value for word in Word))
_NUMBERS = (-(2**31), -2, -1, 0, 1, 2, 100, 0xFFFF, 0xFFFFF, FRAME_MAX_BYTES, 2**31 - 1)


def mutated(rng: random.Random, frame: bytes, others: Sequence[bytes] = _FRAMES) -> bytes:
    """Mutate `frame` one to four times, splicing from `others`. Usually fix the length, so that the body is parsed."""
    found = bytearray(frame)
    for _ in range(rng.randint(1, 4)):
        at = rng.randrange(len(found)) if found else 0
        match rng.randrange(8):
            case 0 if found:
                found[at] ^= 1 << rng.randrange(8)
            case 1 if found:
                found[at] = rng.randrange(256)
            case 2:
                del found[at : at + rng.randint(1, 8)]
            case 3:
                found[at:at] = rng.randbytes(rng.randint(1, 8))
            case 4:
                found[at : at + 4] = struct.pack(">i", rng.choice(_NUMBERS))
            case 5:
                del found[at:]
            case 6:
                other = rng.choice(others)
                found[at:] = other[rng.randrange(len(other)) :]
            case _:
                found[at:at] = found[at : at + rng.randint(1, 64)] * rng.randint(1, 20)
    if rng.random() < 0.8 and len(found) > 4:
        found[:4] = struct.pack(">i", len(found) - 4)
    return bytes(found)


def feed(received: bytes, *, opened: bool, counts: Counter[str]) -> object:
    """Feed all of `received` to a new session; the result keeps the session's allocations alive."""
    session = ServerSession()
    if opened:
        session.receive(memoryview(_CONNECTS[0]))
    kept: list[object] = [session]
    view = memoryview(received)
    while True:
        try:
            found = session.receive(view, limit=16)
        except ProtocolError:
            counts["refused"] += 1
            return kept
        kept.append(found)
        if isinstance(found.opening, ConnectRequest):
            session.encode_connect(ConnectResponse(timeout_ms=1, session_id=1))
        for incoming in found.requests:
            counts["read" if incoming.error is None else incoming.error.name] += 1
            assert (incoming.request is None) == (incoming.error is not None)
            if incoming.error is not None:
                session.encode_reply(incoming, rq.Reply(answer=ops.ErrorResult(code=incoming.error)))
        assert 0 <= found.needed <= 4 + FRAME_MAX_BYTES
        if not found.consumed:
            counts["unfinished" if view else "empty"] += 1
            return kept
        view = view[found.consumed :]


def _measured(received: bytes, *, opened: bool, counts: Counter[str]) -> None:
    tracemalloc.start()
    try:
        kept = feed(received, opened=opened, counts=counts)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    allowed = FREE_BYTES + AMPLIFICATION_MAX * len(received)
    assert peak <= allowed, f"{peak} bytes for {len(received)} received ones, {allowed} allowed"
    del kept


def run(*, frames: int, seed: int) -> Counter[str]:
    """Feed `frames` mutated frames; return the count of each outcome."""
    rng = random.Random(seed)
    counts: Counter[str] = Counter()
    for number in range(frames):
        opened = rng.random() < 0.9
        received = mutated(rng, rng.choice(_FRAMES if opened else _OPENINGS))
        if rng.random() < 0.2:
            received += rng.choice(_FRAMES)
        try:
            if number % MEASURED_EVERY:
                feed(received, opened=opened, counts=counts)
            else:
                _measured(received, opened=opened, counts=counts)
        except BaseException:
            print(f"seed {seed}, frame {number}, {'opened' if opened else 'not opened'}: {received.hex()}")
            raise
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=1_000_000)
    parser.add_argument("--seed", type=int, default=1)
    given = parser.parse_args()
    started = time.process_time()
    counts = run(frames=given.frames, seed=given.seed)
    print(f"{given.frames} frames of seed {given.seed} in {time.process_time() - started:.0f} s of CPU: {dict(counts)}")


if __name__ == "__main__":
    sys.exit(main())
