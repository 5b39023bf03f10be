"""A quota that would shut the operator out needs --allow-lockout, and is made last."""

import pytest

from raftkafka.operations.cluster_file.connection import Operator
from raftkafka.operations.cluster_file.plan.changes import Guard
from raftkafka.operations.cluster_file.plan.whole import plan_of
from raftkafka.operations.cluster_file.reading import read
from raftkafka.operations.cluster_file.state import State

ANN = Operator(user="ann", hosts={"192.0.2.1"})
NONE = "{default-ip: true, connection_creation_rate: 0}"
OWN = "{ip: 192.0.2.1, connection_creation_rate: 5}"


def changes(before, after, operator=ANN):
    existing, wanted = [read(f"quotas: [{each}]\nversion: 1".encode()) for each in (before, after)]
    state = State(contents=existing, held={})
    return plan_of(wanted, state, {1: {}}, operator, password_of=None).in_order()


def locks_out(*arguments):
    return any(Guard.LOCKOUT in each.needs for each in changes(*arguments))


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("", NONE, True),
        ("", f"{NONE}, {{ip: 192.0.2.7, connection_creation_rate: 5}}", True),
        ("", f"{NONE}, {OWN}", False),
        (f"{NONE}, {OWN}", NONE, True),
        (OWN, "{ip: '::ffff:192.0.2.1', connection_creation_rate: 0}", True),
        ("", "{ip: 192.0.2.7, connection_creation_rate: 0}", False),
        ("", "{default-ip: true, connection_creation_rate: 1}", False),
        (NONE, "", False),
        ("", "{default-user: true, request_percentage: 0.001}", True),
        ("", "{client-id: rk-admin, request_percentage: 0.001}", True),
        ("", "{default-user: true, request_percentage: 0.001}, {user: ann, request_percentage: 50}", False),
        ("", "{user: bob, request_percentage: 0.001}", False),
        ("", "{user: ann, request_percentage: 1, producer_byte_rate: 1, consumer_byte_rate: 1}", False),
    ],
)
def test_a_quota_locks_out_if_it_newly_stops_the_operator(before, after, expected):
    assert locks_out(before, after) is expected


def test_an_unknown_address_or_user_may_be_any():
    assert locks_out("", "{ip: 192.0.2.7, connection_creation_rate: 0}", Operator(user="ann"))
    assert locks_out("", "{user: bob, request_percentage: 0.001}", Operator(hosts={"192.0.2.1"}))


def test_the_cluster_secret_is_exempt():
    operator = Operator(has_cluster_secret=True, hosts={"192.0.2.1"})
    assert not locks_out("", NONE, operator)


def test_the_cause_is_named_and_comes_last():
    made = changes("", f"{{ip: 192.0.2.7, connection_creation_rate: 5}}, {NONE}, {{user: bob, request_percentage: 5}}")
    assert [dict(each.needs) for each in made] == [{}, {}, {Guard.LOCKOUT: "your address 192.0.2.1 could not connect"}]
