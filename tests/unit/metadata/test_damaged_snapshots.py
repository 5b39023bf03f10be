"""A damaged snapshot gives one clear error, or an image that can be written again."""

from __future__ import annotations

from functools import cache
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from raftkafka.metadata import snapshot
from raftkafka.metadata.command_codec import UnknownCommandError
from raftkafka.metadata.commands import AlterBrokerConfigs, AlterClientQuotas
from raftkafka.metadata.image import ALL_BROKERS
from raftkafka.metadata.znodes.commands import ChangeZnodes, CreateZkSession
from raftkafka.model.encoding import cbor
from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import NodeId
from raftkafka.model.zookeeper.acl import READ_ACL
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Create
from tests.unit.metadata.linked import linked

VALUES: st.SearchStrategy[Any] = st.recursive(
    st.sampled_from([None, True, 0, 1, -1, 1 << 63, 0.5, "", "t", "/", "/a/b", b"", bytes(16)]),
    lambda inner: st.lists(inner, max_size=13) | st.dictionaries(st.sampled_from(["", "t", 1]), inner, max_size=2),
    max_leaves=5,
)


@cache
def written() -> bytes:
    """An image with every kind of content."""
    cluster = linked()
    cluster.start(4, rack="r")
    cluster.create("t", (1, 2), (2, 3), configs={"retention.ms": "7"})
    cluster.fence(2)
    cluster.apply(AlterBrokerConfigs(node_id=ALL_BROKERS, configs={"log.retention.ms": "5"}))
    cluster.apply(AlterClientQuotas(user="a", client_id=None, quotas={"producer_byte_rate": 5.0}))
    cluster.apply(CreateZkSession(session_id=9, password=bytes(16), timeout_ms=9_000, node_id=NodeId(1)))
    node = Create(path="/mine", data=b"x", acl=READ_ACL, mode=CreateMode.EPHEMERAL)
    cluster.apply(ChangeZnodes(session_id=9, node_id=NodeId(1), operation=node))
    return snapshot.encode(cluster.image)


def clear(data: bytes) -> None:
    try:
        image = snapshot.decode(data)
    except CorruptionError, UnknownCommandError:
        return
    assert snapshot.decode(snapshot.encode(image)) == image


@given(st.data())
def test_another_value_in_the_place_of_one(data: st.DataObject) -> None:
    document = cbor.decode(written(), size_max=1 << 20)
    inside = document = _as_lists(document)
    while True:
        keys = range(len(inside)) if isinstance(inside, list) else sorted(inside, key=repr)
        at = data.draw(st.sampled_from(list(keys)))
        if not isinstance(inside[at], list | dict) or not inside[at] or data.draw(st.integers(0, 3)) == 0:
            break
        inside = inside[at]
    inside[at] = data.draw(VALUES)
    clear(cbor.encode(document))


def _as_lists(value: Any) -> Any:
    if isinstance(value, list | tuple):
        return [_as_lists(each) for each in value]
    return {key: _as_lists(each) for key, each in value.items()} if isinstance(value, dict) else value


@given(st.integers(0, 1 << 20), st.binary(min_size=1, max_size=4), st.booleans())
def test_other_bytes_in_the_place_of_some(at: int, others: bytes, torn: bool) -> None:
    whole = written()
    at %= len(whole)
    clear(whole[:at] + others + (b"" if torn else whole[at + len(others) :]))
