"""The parts of Kafka's responses that Produce, Fetch and ShareFetch share: counts, and the addresses of leaders (KIP-951)."""

from collections.abc import Callable, Iterable
from typing import Final

from raftkafka.model.encoding.kafka_types import FlexibleWriter, unsigned_varint
from raftkafka.model.ids import NodeId

Addresses = Callable[[NodeId], tuple[str, int, str | None] | None]

_EMPTY_ARRAY: Final = b"\1"


def endpoints(leaders: Iterable[NodeId], addresses: Addresses) -> bytes:
    """The tagged fields at the end of a response: the addresses of the leaders that it names (KIP-951)."""
    if (known := endpoint_array(leaders, addresses)) == _EMPTY_ARRAY:
        return b"\0"
    tagged = FlexibleWriter()
    tagged.tagged({0: known})
    return tagged.done()


def endpoint_array(leaders: Iterable[NodeId], addresses: Addresses) -> bytes:
    known = [(node_id, found) for node_id in leaders if node_id >= 0 and (found := addresses(node_id)) is not None]
    if not known:
        return _EMPTY_ARRAY
    out = FlexibleWriter()
    out.count(len(known))
    for node_id, (host, port, rack) in known:
        out.int32(node_id)
        out.string(host)
        out.int32(port)
        out.string(rack)
        out.tagged({})
    return out.done()


def encoded_count(count: int, flexible: bool) -> bytes:
    return unsigned_varint(count + 1) if flexible else count.to_bytes(4, "big")
