"""Every release of a client passes the steps that it passes on Apache Kafka 4.4.0.

It also passes the others: they fail on Kafka 4 only because it has removed old versions of requests.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from itertools import pairwise

import pytest

from tests.conformance.cases import cases
from tests.conformance.client_releases import CI_CONFLUENT, JAVA_SAMPLE, RELEASES
from tests.conformance.client_steps import Broker, apache_kafka, recorded, run_on_apache_kafka, run_steps
from tests.support.apache_kafka import MISSING
from tests.support.clusters import Cluster
from tests.support.kafka_clients import Client

pytestmark = pytest.mark.timeout(900)

IN_CI = (f"kafka-clients {JAVA_SAMPLE[0]}", f"kafka-clients {JAVA_SAMPLE[-1]}", f"confluent-kafka {CI_CONFLUENT}")
REFRESH = "record it with `python -m tests.conformance.client_steps`"


@pytest.fixture(params=RELEASES, ids=lambda each: each.name)
def client(request) -> Client:
    if request.param.missing:
        pytest.skip(request.param.missing)
    return request.param


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Broker]:
    with apache_kafka(tmp_path_factory.mktemp("releases")) as broker:
        yield broker


@pytest.mark.parametrize("client", cases(RELEASES, mark=pytest.mark.long, on=IN_CI), indirect=True)
async def test_steps_pass(client: Client, shared_cluster: Cluster) -> None:
    broker = Broker(shared_cluster.bootstrap, [place.directory for place in shared_cluster.places])
    outcome = await asyncio.to_thread(run_steps, client, broker)
    on_kafka = recorded()[client.name]
    assert outcome.failed == {}, f"on Apache Kafka, only these steps fail: {on_kafka['failed']}"
    assert outcome.absent == on_kafka["absent"]


@pytest.mark.nightly
@pytest.mark.skipif(MISSING is not None, reason=MISSING or "")
def test_apache_kafka_agrees_with_the_record(client: Client, kafka: Broker) -> None:
    row = recorded()[client.name]
    outcome = run_on_apache_kafka(client, kafka, row["failed"])
    assert outcome.row() == row, f"{outcome.failed}; if this is right, {REFRESH}"


@pytest.mark.long
def test_the_record_has_every_release() -> None:
    assert list(recorded()) == [each.name for each in RELEASES], REFRESH


@pytest.mark.long
def test_no_release_lacks_a_step_that_an_earlier_one_has() -> None:
    """Otherwise the client has renamed a method, and the program reports the step as absent by mistake."""
    for (earlier, old), (later, new) in pairwise(recorded().items()):
        if earlier.split()[0] == later.split()[0]:
            assert set(new["absent"]) <= set(old["absent"]), later
