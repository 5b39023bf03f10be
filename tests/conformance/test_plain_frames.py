"""The driver serves the fetches and commits of real clients, with TLS, SCRAM, ACLs, quotas and `read_committed`.

The writer waits for each record's commit before it sends the next. So the member stays at the end of the log, and the
shares do not depend on the speed of the machine.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections import Counter
from collections.abc import AsyncIterator
from functools import partial
from urllib.request import urlopen

import pytest
import pytest_asyncio

from raftkafka.client import Consumer, Producer
from raftkafka.metadata.quotas import CONSUMER_BYTE_RATE, PRODUCER_BYTE_RATE, REQUEST_PERCENTAGE
from raftkafka.model.api.quotas import USER as USERS
from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.operations.local.layout import HOST
from tests.conformance.cases import cases
from tests.conformance.client_releases import JAVA_SAMPLE
from tests.conformance.credentials import PASSWORD, USER, environment, told
from tests.support.clusters import Cluster
from tests.support.kafka_clients import AIOKAFKA, CONFLUENT, KAFKA_PYTHON, PATIENCE_S, Client, compiled, java
from tests.support.nodes.security import SECURE
from tests.support.waiting import eventually

pytestmark = [pytest.mark.timeout(300), pytest.mark.asyncio(loop_scope="module")]

OURS = Client("raftkafka", ())
SARAMA = compiled("sarama", "sarama")
CLIENTS = (CONFLUENT, java(JAVA_SAMPLE[-1]), compiled("franz-go", "franz"), SARAMA, AIOKAFKA, KAFKA_PYTHON, OURS)
QUOTAS = {CONSUMER_BYTE_RATE: 1e9, PRODUCER_BYTE_RATE: 1e9, REQUEST_PERCENTAGE: 10_000.0}
PARTITIONS = 3
FIRST_RECORDS, RECORDS = 2 * PARTITIONS, 100
"""The first records are not counted: the dispatch opens the session and learns the client's rights."""
SHARE_MIN = 0.95
_COUNTS = re.compile(
    r'^raftkafka_(plain_frames_total|request_duration_seconds_count)\{.*api="(\w+)".*\} (\S+)$', re.MULTILINE
)


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def cluster(tmp_path_factory):
    made = Cluster(
        tmp_path_factory.mktemp("plain") / "cluster", 1, {"transaction.state.log.num.partitions": "1"}, security=SECURE
    )
    made.client_options = made.security.options()
    try:
        made.start()
        await made.ready()
        await made.security.prepare(USER)
        async with made.security.admin() as admin:
            await admin.set_password(USER, PASSWORD)
            limits = tuple(QuotaOperation(key=key, value=value) for key, value in QUOTAS.items())
            user = QuotaEntityPart(entity_type=USERS, entity_name=USER)
            await admin.alter_client_quotas([QuotaAlteration(entity=(user,), operations=limits)])
        yield made
    finally:
        made.close()


def counts(cluster) -> Counter[tuple[bool, str]]:
    """The requests that the driver has served, and all requests, of each API."""
    with urlopen(f"http://{HOST}:{cluster.place(1).ports.http}/metrics", timeout=PATIENCE_S) as response:
        rows = _COUNTS.findall(response.read().decode())
    return Counter({(name == "plain_frames_total", api): int(float(count)) for name, api, count in rows})


async def values_of_ours(cluster, topic) -> AsyncIterator[str]:
    settings = {"isolation_level": "read_committed", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    async with Consumer(
        cluster.bootstrap, group_id=topic, **settings, **cluster.security.options(USER, PASSWORD)
    ) as consumer:
        consumer.subscribe([topic])
        async for record in consumer:
            await consumer.commit()
            yield record.value.decode()


async def values_of(client, cluster, topic, directory) -> AsyncIterator[str]:
    security = environment(client, told(cluster, "SCRAM-SHA-512", right=True, directory=directory), directory)
    process = client.process(
        cluster, "member", topic, topic, environment=security | {"CLIENT_ISOLATION": "read_committed"}
    )
    try:
        while line := await asyncio.to_thread(process.stdout.readline):
            if line.startswith("got "):
                yield line.split()[4]
    finally:
        process.kill()
        print(process.communicate()[1][-3_000:])


async def write(producer, topic, number):
    """Commit one record. Every fourth one follows an aborted record in its partition."""
    fields = {"key": b"k", "partition": number % PARTITIONS, "headers": [("codec", b"none")]}
    if number % 4 == 0:
        await producer.begin_transaction()
        await producer.send(topic, b"aborted", **fields)
        await producer.abort_transaction()
    async with producer.transaction():
        return await producer.send(topic, b"%d" % number, **fields)


async def has_committed(admin, group, record):
    offsets = await admin.list_consumer_group_offsets(group)
    return any(key.partition == record.partition and each.offset > record.offset for key, each in offsets.items())


@pytest.mark.parametrize(
    "client", cases(CLIENTS, mark=pytest.mark.long, on=[each.name for each in CLIENTS if each is not SARAMA])
)
async def test_the_driver_serves_a_member_at_the_end_of_a_topic(client, cluster, tmp_path):
    if client.missing:
        pytest.skip(client.missing)
    topic = client.name.replace(" ", "-")
    await cluster.create_topic(topic, partitions=PARTITIONS)
    values = values_of_ours(cluster, topic) if client is OURS else values_of(client, cluster, topic, tmp_path)
    producer = Producer(cluster.bootstrap, transactional_id=topic, linger_ms=0, **cluster.security.options())
    async with contextlib.aclosing(values), producer, cluster.security.admin() as admin:
        for number in range(FIRST_RECORDS + RECORDS):
            if number == FIRST_RECORDS:
                before = await asyncio.to_thread(counts, cluster)
            async with asyncio.timeout(PATIENCE_S):
                record = await write(producer, topic, number)
                assert await anext(values) == str(number)
                await eventually(partial(has_committed, admin, topic, record), timeout_s=PATIENCE_S, poll_s=0.002)
        counted = await asyncio.to_thread(counts, cluster) - before
    shares = {api: (counted[True, api], counted[False, api]) for api in ("FETCH", "OFFSET_COMMIT")}
    print(client.name, shares)
    assert all(total >= RECORDS - 1 and plain >= SHARE_MIN * total for plain, total in shares.values()), shares
