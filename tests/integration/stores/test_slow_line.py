"""A real store behind a line of 10 Mbit/s."""

from __future__ import annotations

import asyncio
import random
from contextlib import closing, suppress

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.api.backup import BackupSource
from raftkafka.testing import Cluster
from tests.support.backups import restore, until_saved
from tests.support.stores.object_stores import HOST, MinIO, isolated
from tests.support.stores.tiers import QUICK, TIERED, until_remote

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]

PARTITIONS = 30
VALUES = 3
VALUE_BYTES = 600_000
"""Each partition is one block. If all are downloaded at once, each takes 43 s."""


class Downlink:
    """A proxy whose connections share the rate of the responses evenly."""

    def __init__(self, port):
        self.port = port
        self.bytes_per_s = float("inf")
        self.size_bytes = 0
        self._free_at = 0.0

    async def serve(self, reader, writer):
        with closing(writer):
            responses, requests = await asyncio.open_connection(HOST, self.port)
            await asyncio.gather(self._copy(reader, requests), self._copy(responses, writer, is_slow=True))

    async def _copy(self, reader, writer, *, is_slow=False):
        now = asyncio.get_running_loop().time
        with closing(writer), suppress(ConnectionError):
            while (piece := await reader.read(16_384)) and not writer.is_closing():
                if is_slow:
                    self.size_bytes += len(piece)
                    self._free_at = max(self._free_at, now()) + len(piece) / self.bytes_per_s
                    await asyncio.sleep(self._free_at - now())
                writer.write(piece)
                await writer.drain()


@isolated
async def test_a_read_of_tiered_records_and_a_restore_download_each_byte_once(tmp_path, monkeypatch):
    monkeypatch.setattr("raftkafka.testing.contents._READ_S", 300)
    values = [random.randbytes(VALUE_BYTES) for _ in range(PARTITIONS * VALUES)]
    size_bytes = len(values) * VALUE_BYTES
    with MinIO(tmp_path) as server:
        line = Downlink(server.port)
        with closing(await asyncio.start_server(line.serve, HOST, 0)) as proxy:
            store = server.properties(endpoint=f"http://{HOST}:{proxy.sockets[0].getsockname()[1]}")
            properties = {**QUICK, **store, "object.store.delete.delay.ms": "3600000"}
            properties |= {"backup.enable": "true", "backup.interval.ms": "2000"}
            async with Cluster(properties=properties, processes=True) as lost, Admin(lost.bootstrap) as admin:
                configs = {**TIERED, "segment.bytes": "2000000", "local.retention.ms": "3000"}
                await lost.create_topic("t", PARTITIONS, configs=configs)
                async with Producer(lost.bootstrap) as producer:
                    for at, value in enumerate(values):
                        await producer.send("t", value, partition=at // VALUES)
                for partition in range(PARTITIONS):
                    await until_remote(admin, TopicPartition("t", partition), VALUES)
                await until_saved(admin)

                line.bytes_per_s, line.size_bytes = 1_250_000, 0
                assert sorted(each.value for each in await lost.records("t")) == sorted(values)
                assert size_bytes < line.size_bytes < 1.2 * size_bytes

            line.size_bytes = 0
            async with Cluster(properties=store, processes=True) as new, Admin(new.bootstrap) as admin:
                await restore(admin, BackupSource(), configs={"local.retention.ms": "-2"})
                assert size_bytes < line.size_bytes < 1.2 * size_bytes
                line.bytes_per_s = float("inf")
                assert sorted(each.value for each in await new.records("t")) == sorted(values)
