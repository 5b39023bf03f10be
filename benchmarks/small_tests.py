"""A suite of 100 small tests, which the scenario `fixture` runs with pytest. BENCH_BOOTSTRAP names another broker to use."""

import os

import pytest
from confluent_kafka import Consumer, Producer


@pytest.fixture(scope="session")
def servers(request):
    return os.environ.get("BENCH_BOOTSTRAP") or request.getfixturevalue("rk_bootstrap")


def produce(servers: str, topic: str, value: bytes) -> None:
    errors = []
    producer = Producer({"bootstrap.servers": servers})
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None]


@pytest.mark.parametrize("number", range(100))
def test_a_record_comes_back(servers, rk_topic, rk_group, number):
    produce(servers, rk_topic, b"%d" % number)
    consumer = Consumer({"bootstrap.servers": servers, "group.id": rk_group, "auto.offset.reset": "earliest"})
    consumer.subscribe([rk_topic])
    assert consumer.poll(60).value() == b"%d" % number
    consumer.close()
