"""A Produce frame counts once against its client's quotas, and a connection beyond them reads no further one."""

from itertools import count
from types import SimpleNamespace

import pytest

from raftkafka.handlers.requests.client_quotas import ClientQuotas
from raftkafka.metadata.image import QuotaEntity
from raftkafka.metadata.quotas import NO_NAME, PRODUCER_BYTE_RATE, REQUEST_PERCENTAGE
from raftkafka.ports.probe import NullProbe
from raftkafka.settings.values import FlushPolicy
from tests.support.partitions.leading_node import running
from tests.support.partitions.produce_frames import WAYS, Client, frame, plain

pytestmark = pytest.mark.parametrize("way", WAYS)
BATCH_BYTES = len(plain(0)[0][1])
TWO_BATCHES = {PRODUCER_BYTE_RATE: BATCH_BYTES / 5}
"""A new client may use the rate of ten seconds at once."""


async def limited(node, way, quotas, client_id="shop"):
    """Each request takes a second of the loop."""
    image = SimpleNamespace(client_quotas={QuotaEntity(NO_NAME, client_id): quotas})
    store, clocks = SimpleNamespace(image=image, subscribe=lambda _: None), {"now": float, "spent_s": count().__next__}
    node.quotas = ClientQuotas(store=store, probe=NullProbe(), window_num=11, window_size_s=1.0, **clocks)
    node.quotas.active = False
    node.use()
    client = await Client.connect(node, way=way)
    node.quotas.active = True
    return client


def throttles_ms(client):
    return [each.throttle_time_ms for each in client.responses()]


@pytest.mark.parametrize("quotas", [TWO_BATCHES, {REQUEST_PERCENTAGE: 20.0}], ids=["bytes", "time"])
@pytest.mark.parametrize("policy", [FlushPolicy.OS, FlushPolicy.GROUP])
async def test_the_frame_beyond_a_quota_is_told_to_wait_and_the_next_one_is_not_served(way, quotas, policy):
    async with running(1, policy) as node:
        client, [partition] = await limited(node, way, quotas), node.partitions
        await client.send(frame(plain(0)) * 5)
        files, end = partition.files_to_sync()
        partition.on_flushed(end, files)
        await client.settle()
        assert (throttles_ms(client), end) == ([0, 0, 5_000], 5)


async def test_a_producer_without_acks_is_throttled_too(way):
    async with running(1) as node:
        client = await limited(node, way, TWO_BATCHES)
        await client.send(frame(plain(0), acks=0) * 5)
        assert node.partitions[0].log.log_end_offset == 5


async def test_each_frame_counts_for_its_own_client_id(way):
    async with running(1) as node:
        client = await limited(node, way, TWO_BATCHES, "mall")
        await client.send((frame(plain(0)) + frame(plain(0)).replace(b"shop", b"mall")) * 3)
        assert throttles_ms(client) == [0] * 5 + [5_000]


async def test_a_node_is_never_throttled(way):
    async with running(1) as node:
        client = await limited(node, way, TWO_BATCHES | {REQUEST_PERCENTAGE: 20.0})
        client.context.node_id = 2
        await client.send(frame(plain(0)) * 5)
        assert throttles_ms(client) == [0] * 5
