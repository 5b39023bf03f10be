"""Unmodified third-party clients, in commonly used versions."""

from __future__ import annotations

import pytest

from tests.conformance.cases import cases
from tests.conformance.client_releases import JAVA_SAMPLE
from tests.support import kafka_clients
from tests.support.kafka_clients import AIOKAFKA, CONFLUENT, KAFKA_PYTHON, KAFKAJS, compiled, java

pytestmark = pytest.mark.timeout(300)

CLIENTS = (
    CONFLUENT,
    KAFKA_PYTHON,
    AIOKAFKA,
    *map(java, JAVA_SAMPLE),
    compiled("franz-go", "franz"),
    compiled("sarama", "sarama"),
    KAFKAJS,
)


@pytest.fixture(params=CLIENTS, ids=lambda each: each.name)
def client(request):
    if request.param.missing:
        pytest.skip(request.param.missing)
    return request.param


@pytest.mark.parametrize("client", cases(CLIENTS, mark=pytest.mark.long, on=["franz-go", "kafkajs"]), indirect=True)
async def test_story(client, shared_cluster):
    await kafka_clients.tells_its_story(client, shared_cluster)


async def test_members_share_a_topic(client, shared_cluster):
    await kafka_clients.shares_a_topic(client, shared_cluster)


async def test_leader_is_killed(client, cluster):
    await kafka_clients.survives_a_dead_leader(client, cluster)
