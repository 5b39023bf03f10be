"""Every client with every authentication method, using its documented settings, with right and wrong credentials."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

import pytest
import pytest_asyncio

from raftkafka.operations.certificates import issue_into
from tests.conformance.cases import cases
from tests.conformance.client_releases import JAVA_SAMPLE
from tests.conformance.credentials import (
    PASSWORD,
    USER,
    environment,
    output,
    told,
)
from tests.support.clusters import Cluster
from tests.support.kafka_clients import AIOKAFKA, CONFLUENT, KAFKA_PYTHON, KAFKAJS, Client, compiled, java
from tests.support.nodes.fixtures import QUICK
from tests.support.nodes.security import SECURE

pytestmark = [pytest.mark.timeout(300), pytest.mark.asyncio(loop_scope="module")]

CLIENTS: Final = (
    CONFLUENT,
    KAFKA_PYTHON,
    AIOKAFKA,
    *(java(version, logs_in=True) for version in JAVA_SAMPLE),
    compiled("franz-go", "franz"),
    compiled("sarama", "sarama"),
    KAFKAJS,
)
WAYS: Final = ("TLS", "mTLS", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
IN_CI: Final = (
    "confluent-kafka-mTLS",
    "kafkajs-PLAIN",
    "franz-go-SCRAM-SHA-256",
    "kafka-clients 4.4.0-SCRAM-SHA-512",
    "kafka-clients 4.4.0-OAUTHBEARER",
)
COUNT: Final = 5
REFUSED_S: Final = 12.0
"""A refused client may retry forever; an accepted one needs a second or two."""


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def cluster(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Cluster]:
    made = Cluster(tmp_path_factory.mktemp("secure") / "cluster", 1, QUICK, security=SECURE)
    try:
        made.start()
        await made.ready()
        await made.security.prepare("ANONYMOUS", USER, f"CN={USER}")
        async with made.security.admin() as admin:
            await admin.set_password(USER, PASSWORD)
        issue_into(made.security.certs, USER)
        yield made
    finally:
        made.close()


@pytest.fixture
def client(request):
    if request.param.missing:
        pytest.skip(request.param.missing)
    return request.param


def servers(cluster: Cluster, way: str) -> str:
    return {"TLS": cluster.security.address("ENCRYPTED"), "mTLS": cluster.security.address("MUTUAL")}.get(
        way, cluster.bootstrap
    )


class At:
    """A cluster as clients of one of its listeners see it."""

    def __init__(self, bootstrap: str) -> None:
        self.bootstrap = bootstrap


@pytest.mark.parametrize(("client", "way"), cases(CLIENTS, WAYS, mark=pytest.mark.long, on=IN_CI), indirect=["client"])
async def test_right_and_wrong_credentials(client: Client, way: str, cluster: Cluster, tmp_path: Path) -> None:
    if way == "OAUTHBEARER" and client.name == "kafka-clients 2.4.1":
        pytest.skip("this version sends no signed tokens")
    place: Any = At(servers(cluster, way))
    topic = f"{client.name}-{way}".replace(" ", "-").lower()
    async with cluster.security.admin() as admin:
        await admin.create_topic(topic)
    outcomes = {}
    for right in (True, False):
        directory = tmp_path / str(right)
        directory.mkdir()
        security = told(cluster, way, right=right, directory=directory)
        process = client.process(
            place, "produce", topic, "none", 0, COUNT, environment=environment(client, security, directory)
        )
        outcomes[right] = await output(process, 60 if right else REFUSED_S)
        if right:
            reading = client.process(
                place, "consume", topic, f"g-{topic}", COUNT, environment=environment(client, security, directory)
            )
            read, errors = await output(reading, 60)
            assert [line.split()[4] for line in read.splitlines() if line.startswith("got")] == [
                str(number) for number in range(COUNT)
            ], errors[-2_000:]
    sent, errors = outcomes[True]
    assert sent.count("sent") == COUNT, errors[-2_000:]
    assert "sent" not in outcomes[False][0]
    with contextlib.suppress(AttributeError):
        assert PASSWORD not in cluster.node_log(1)
