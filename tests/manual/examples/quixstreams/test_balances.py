"""Quix Streams needs an older Python than raftkafka's fixtures, so the cluster runs in another process."""

import json
import os
from uuid import uuid4

import pytest
from balances import create_app
from quixstreams.kafka import Consumer, Producer

SERVERS = os.environ["RK_BOOTSTRAP_SERVER"]


@pytest.fixture
def bank():
    return f"bank-{uuid4()}"


def pay(bank, *payments):
    with Producer(SERVERS) as producer:
        for account, cents in payments:
            producer.produce(f"{bank}.payments", key=account, value=json.dumps({"cents": cents}))


def balances(bank, count):
    with Consumer(SERVERS, f"{bank}.test", auto_offset_reset="earliest") as consumer:
        consumer.subscribe([f"{bank}.balances"])
        records = [consumer.poll(30) for _ in range(count)]
    return [(each.key(), json.loads(each.value())["balance"]) for each in records]


@pytest.mark.parametrize("guarantee", ["at-least-once", "exactly-once"])
def test_each_account_has_its_own_balance(bank, tmp_path, guarantee):
    pay(bank, ("ada", 100), ("bob", 30), ("ada", -40))

    create_app(SERVERS, bank, tmp_path, guarantee).run(count=3, timeout=30)

    assert balances(bank, 3) == [(b"ada", 100), (b"bob", 30), (b"ada", 60)]


def test_a_new_instance_restores_the_balances_from_the_changelog(bank, tmp_path):
    pay(bank, ("ada", 100))
    create_app(SERVERS, bank, tmp_path / "first").run(count=1, timeout=30)

    pay(bank, ("ada", 5))
    create_app(SERVERS, bank, tmp_path / "second").run(count=1, timeout=30)

    assert balances(bank, 2) == [(b"ada", 100), (b"ada", 105)]
