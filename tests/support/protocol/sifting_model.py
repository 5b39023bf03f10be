"""Random batches, some of them damaged, and what compaction and the search by time must make of them.

The model shares no code with the product.
"""

from typing import NamedTuple

from raftkafka.record.header import DELETE_HORIZON, BatchHeader
from tests.support.protocol.odd_batches import framed, record, varint

TIME_MIN, TIME_MAX, TIME_MAX_MS = -(1 << 63), (1 << 63) - 1, (1 << 62) - 1
TIMES = (-1, 0, 5, 1_000, TIME_MAX_MS, TIME_MAX_MS + 1, -TIME_MAX_MS, -TIME_MAX_MS - 1, TIME_MIN, TIME_MAX)
KEYS = (None, b"", b"\0", b"a", b"a\0", b"b", bytes(200), bytes(199) + b"\1")


def header(base_offset, count, *, last_delta=None, base_ms=0, attributes=0):
    last_delta = count - 1 if last_delta is None else last_delta
    return BatchHeader(base_offset, 0, 0, 2, 0, attributes, last_delta, base_ms, base_ms, -1, -1, -1, count)


def random_batch(chance, base_offset):
    def time_ms():
        return chance.choice(TIMES) if chance.random() < 0.05 else chance.randrange(200)

    section, delta, count = bytearray(), -1, chance.choice((0, 1, 1, 2, 3, 5, 40))
    for _ in range(count):
        delta += chance.choice((0, -1, 1 << 31)) if chance.random() < 0.01 else chance.choice((1, 1, 1, 30))
        section += record(
            delta,
            later_ms=time_ms() if count < 9 else chance.randrange(200),
            key=chance.choice((*KEYS, chance.randbytes(2)) if count < 9 else (b"a", chance.randbytes(9))),
            value=chance.choice((None, b"", chance.randbytes(55), chance.randbytes(3))),
            headers=[(b"h", None)] * chance.choice((0, 0, 2)),
        )
    for _ in range(chance.choice((0, 0, 0, 0, 1, 3))):
        at = chance.randrange(len(section) + 1)
        put = chance.choice((b"", b"\0", b"\1", b"\x80", b"\xff" * chance.randrange(11), chance.randbytes(1)))
        section[at : at + chance.choice((0, 1, len(put), len(section)))] = put
    head = header(
        TIME_MAX - 3 if base_offset and chance.random() < 0.01 else base_offset,
        chance.choice((-1, count + 1, count - 1, (1 << 31) - 1)) if chance.random() < 0.03 else count,
        last_delta=max(0, min(delta, 1 << 30) + chance.choice((0, 0, 0, 0, 0, 0, 7, -1))),
        base_ms=time_ms(),
        attributes=chance.choice((0, DELETE_HORIZON)),
    )
    return head, None if chance.random() < 0.02 else bytes(section)


class Record(NamedTuple):
    time_ms: int
    delta: int
    key: bytes | None
    is_tombstone: bool
    whole: bytes
    after_time: bytes


class _Malformed(Exception):
    pass


def _number(rest, bytes_max=5):
    """A varint, and what follows it."""
    size = next((at + 1 for at, byte in enumerate(rest[:bytes_max]) if byte < 128), 0)
    zigzag = sum((byte & 127) << 7 * at for at, byte in enumerate(rest[:size]))
    if not size or zigzag >> 64:
        raise _Malformed
    return zigzag >> 1 ^ -(zigzag & 1), rest[size:]


def _field(rest, *, may_be_null=True):
    size, rest = _number(rest)
    if not (-(1 << 31) if may_be_null else 0) <= size <= len(rest):
        raise _Malformed
    return (None, rest) if size < 0 else (rest[:size], rest[size:])


def _records(head, section):
    """None unless the section is exactly the stated number of records."""
    found = []
    try:
        while section:
            body, following = _field(section, may_be_null=False)
            later_ms, after_time = _number(body[1:], 10)
            delta, rest = _number(after_time)
            key, rest = _field(rest)
            value, rest = _field(rest)
            headers, rest = _number(rest)
            for _ in range(headers):
                rest = _field(_field(rest, may_be_null=False)[1])[1]
            if rest or headers < 0:
                return None
            whole, section = section[: len(section) - len(following)], following
            found.append(Record(head.base_timestamp + later_ms, delta, key, value is None, whole, after_time))
    except _Malformed:
        return None
    return found if section is not None and len(found) == head.records_count else None


def _ascend(head, records):
    deltas = [each.delta for each in records]
    return deltas == sorted({each for each in deltas if 0 <= each <= head.last_offset_delta})


def _readable(head, section):
    records = _records(head, section)
    return records if records is not None and _ascend(head, records) and head.last_offset <= TIME_MAX else None


def mapped(batches, limit_bytes):
    """How many batches the key map takes, and the last offset of each of their keys."""
    last = {}
    for taken, (head, section) in enumerate(batches):
        if sum(48 + len(key) for key in last) >= max(1, limit_bytes):
            return taken, last
        records = _readable(head, section) or []
        last |= {each.key: head.base_offset + each.delta for each in records if each.key is not None}
    return len(batches), last


def sifted(batches, last, now_ms, horizon_ms, keeps_tombstones):
    for head, section in batches:
        records = _readable(head, section)
        if records is None or any(abs(each.time_ms) > TIME_MAX_MS for each in records):
            keeps_tombstones = True
            yield None
            continue
        has_horizon = bool(head.attributes & DELETE_HORIZON)
        kept = [r for r in records if r.key is not None and last.get(r.key, -1) <= head.base_offset + r.delta]
        if has_horizon and now_ms >= head.base_timestamp and not keeps_tombstones:
            kept = [each for each in kept if not each.is_tombstone]
        if not has_horizon and any(each.is_tombstone for each in kept):
            parts = [framed(b"\0" + varint(each.time_ms - horizon_ms) + each.after_time) for each in kept]
            yield b"".join(parts), len(kept), max(each.time_ms for each in kept), True
        elif 0 < len(kept) < len(records):
            yield b"".join(each.whole for each in kept), len(kept), max(each.time_ms for each in kept), False
        else:
            yield bool(kept)


def found_time(head, section, from_delta, since_ms):
    records = _records(head, section)
    if records is not None and len(records) > head.last_offset_delta:
        records = [each._replace(delta=number) for number, each in enumerate(records)]
    elif records is None or not _ascend(head, records):
        return None
    times = [(max(TIME_MIN, min(each.time_ms, TIME_MAX)), each.delta) for each in records if each.delta >= from_delta]
    newest = max(times, key=lambda each: each[0], default=(0, -1))
    return next((each for each in times if each[0] >= since_ms), newest)
