"""Users, ACLs and transactions that earlier commits stored keep their meaning."""

import pytest

from raftkafka.client import Admin, Consumer, Producer
from tests.compatibility.fill_transactions import ACL, PARTITION, PASSWORD, PROPERTIES, USER
from tests.compatibility.restarting import restart
from tests.support.archives import FROZEN, Archive
from tests.support.nodes.ports import free_port


@pytest.mark.release
@pytest.mark.parametrize("archive", [Archive(each) for each in sorted(FROZEN.glob("*/transactions.tar.xz"))], ids=str)
async def test_they_open_take_more_and_open_again(archive, new_cluster):
    cluster = new_cluster(1, PROPERTIES)
    archive.unpack(cluster.directory)
    logins = f"SASL_PLAINTEXT://127.0.0.1:{free_port()}"
    cluster.configure(1, {"listeners": f"PLAINTEXT://{cluster.bootstrap},{logins}"})
    expected = [b"committed"]

    async def take_more(value):
        async with Producer(cluster.bootstrap, transactional_id="x") as producer, producer.transaction():
            await producer.send_and_wait("t", value)
        expected.append(value)
        async with Consumer(
            cluster.bootstrap, isolation_level="read_committed", auto_offset_reset="earliest"
        ) as reader:
            reader.assign([PARTITION])
            assert [(await anext(reader)).value for _ in expected] == expected
        async with Admin(logins, sasl_plain_username=USER, sasl_plain_password=PASSWORD) as admin:
            assert await admin.describe_acls() == [ACL]
            assert (await admin.list_consumer_group_offsets("g"))[PARTITION].offset == 1

    cluster.start()
    await cluster.ready()
    await take_more(b"first start")
    for is_killed in (True, False):
        await restart(cluster, is_killed=is_killed)
        await take_more(b"a later start")
    await cluster.stop()
