"""Makes release 0.3.0 commit an entry that it cannot read, and archives the node that has ended over it.

Run it with the code of that release: `python -m tests.compatibility.fill_unreadable DIRECTORY`.
"""

import asyncio
import sys
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from raftkafka.client import Admin, Producer
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import RaftKafkaError
from raftkafka.record.build import encode_records
from raftkafka.testing import Cluster
from raftkafka.wire.kafka import client
from tests.compatibility import raw_batches
from tests.compatibility.fill_transactions import PROPERTIES
from tests.compatibility.freeze import _archive


async def large_number(cluster: Cluster) -> None:
    """Promote a topic with the largest producer id."""
    async with Cluster(processes=True) as source, Admin(cluster.bootstrap) as admin:
        batch = encode_records([(None, b"old", 0, ())], producer_id=(1 << 63) - 1, producer_epoch=0, base_sequence=0)
        async with Admin(source.bootstrap) as theirs:
            await theirs.create_topic("orders", configs={"retention.ms": "-1"})
        assert not (await raw_batches.produce(source.bootstrap, "orders", 0, bytes(batch))).error_code
        await admin.create_link("move", LinkSettings(bootstrap_servers=source.bootstrap))
        with suppress(RaftKafkaError, TimeoutError):
            await asyncio.wait_for(admin.promote_link("move"), 20)


async def long_text(cluster: Cluster) -> None:
    """Set a quota, and remove one with a very long name."""
    async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
        await admin.create_topic("orders", configs={"retention.ms": "-1"})
        await producer.send_and_wait("orders", b"old")
    operations = [{"key": "producer_byte_rate", "value": 1e6}, {"key": "x" * 40_000, "remove": True}]
    fields = {"entries": [{"entity": [{"entity_type": "user", "entity_name": "u"}], "operations": operations}]}
    reader, writer = await asyncio.open_connection(*cluster.bootstrap.split(":"))
    api = client._served("AlterClientQuotas", 49, 1, 1)
    writer.write(client.encode_request(api, 1, fields, correlation_id=1, client_id="fill"))
    await reader.read()
    writer.close()


async def main(target: Path) -> None:
    for fill in (large_number, long_text):
        with TemporaryDirectory() as directory:
            with suppress(RaftKafkaError):  # the cluster reports that its node has ended
                async with Cluster(processes=True, properties=PROPERTIES, directory=Path(directory)) as cluster:
                    await fill(cluster)
            _archive(Path(directory), target / f"{fill.__name__}.tar.xz")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
