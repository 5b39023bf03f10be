"""Decisions on generated ACLs equal those of Kafka's `StandardAuthorizer`, and networks are valid where Kafka's are."""

from __future__ import annotations

import itertools
import random
from collections import Counter

import pytest

from raftkafka.model.hosts import network_of
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType, PatternType
from raftkafka.security.acls import Caller, Rights
from tests.conformance.java_judge import needs_java, verdicts

pytestmark = [pytest.mark.nightly, *needs_java]

SETS, QUESTIONS = 2_000, 40
USERS = ("User:alice", "User:alice", "User:alice", "User:bob", "User:root")
PRINCIPALS = ("User:alice", "User:alice", "User:*", "User:*", "User:bob", "user:alice", "Group:*", "User:a*")
CLIENTS = ("10.0.0.0", "10.0.0.1", "10.0.0.255", "10.0.1.1", "::ffff:10.0.0.1", "::1", "2001:db8::7", "fe80::1%2")
# Single IPv6 addresses are in Java's spelling, because Kafka matches no other.
HOSTS = (
    *("10.0.0.1", "0:0:0:0:0:0:0:1", "2001:db8:0:0:0:0:0:7", "fe80:0:0:0:0:0:0:1%2", "fe80:0:0:0:0:0:0:1%3"),
    *("10.0.0.0/24", "10.0.0.77/24", "010.0.0.0/8", "10.0.0.1/32", "10.0.0.0/31", "10.0.1.0/23", "0.0.0.0/0"),
    *("::/0", "::1/128", "2001:DB8::/32", "2001:db8::6/127", "2001:db8::8/125", "fe80::/10", "fe80::%3/64"),
    *("::ffff:10.0.0.0/104", "10.0.0.0/33", "10.0.0.*", "localhost", "010.0.0.1"),
)
NAMES = ("*", "a", "ab", "abc", "abd", "b", "a*")
TYPES = (AclResourceType.TOPIC, AclResourceType.TOPIC, AclResourceType.TOPIC, AclResourceType.GROUP)


def random_case(dice):
    operations = dice.sample(tuple(AclOperation)[3:], 2) + dice.sample([AclOperation.DESCRIBE, AclOperation.READ], 1)
    acls = {
        AclBinding(
            resource_type=dice.choice(TYPES),
            resource_name=dice.choice(NAMES),
            pattern_type=dice.choice([PatternType.LITERAL, PatternType.PREFIXED]),
            principal=dice.choice(PRINCIPALS),
            host=dice.choice(["*", dice.choice(HOSTS), dice.choice(HOSTS)]),
            operation=dice.choice([AclOperation.ALL, *operations]),
            permission_type=dice.choice([AclPermission.ALLOW, AclPermission.ALLOW, AclPermission.DENY]),
        ): None
        for _ in range(dice.choice([0, 2, 5, 10, 20, 40]))
    }
    questions = [
        (dice.choice(USERS), dice.choice(CLIENTS), dice.choice(TYPES), dice.choice(operations), name)
        for name in dice.choices([None, None, "c", "abcd", *NAMES], k=QUESTIONS)
    ]
    return dice.random() < 0.3, list(acls), questions


def rows(is_open, acls, questions):
    yield str(is_open).lower()
    for acl in acls:
        about = f"{acl.resource_type:d}\t{acl.operation:d}\t{acl.resource_name}"
        yield f"acl\t{acl.principal}\t{acl.host}\t{about}\t{acl.pattern_type:d}\t{acl.permission_type:d}"
    for user, host, kind, operation, name in questions:
        yield f"{'one' if name else 'any'}\t{user}\t{host}\t{kind:d}\t{operation:d}\t{name}"


@pytest.mark.long
def test_decisions_equal_those_of_kafkas_authorizer():
    dice = random.Random(140)
    cases = [random_case(dice) for _ in range(SETS)]
    seen = Counter()
    answers = verdicts("AclJudge", [list(rows(*each)) for each in cases])
    for (is_open, acls, questions), theirs in zip(cases, answers, strict=True):
        assert isinstance(theirs, list), theirs
        rights = Rights(acls, super_users=["User:root"], allow_without_acls=is_open)
        for question, verdict in zip(questions, theirs, strict=True):
            user, host, kind, operation, name = question
            asked = (Caller(principal=user, host=host), operation, kind)
            allowed = rights.allows(*asked, name) if name else rights.allows_on_any(*asked)
            assert allowed == (verdict == "ALLOWED"), (question, is_open, acls)
            seen[name is None, allowed] += user != "User:root"
    assert len(seen) == 4
    assert min(seen.values()) > SETS


def test_a_network_is_valid_if_kafka_accepts_it():
    addresses = (
        *("10.0.0.0", "10.0.0.9", "010.0.0.0", "0010.0.0.0", "256.0.0.0", "10.0.0", "10.0.0.0.0", " 10.0.0.0", "", "*"),
        *("::", "::1", "[::1]", "2001:DB8::", "1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7", "1::2::3", "12345::", "fe80::%2"),
        *("::ffff:10.0.0.0", "::10.0.0.0", "64:ff9b::10.0.0.0"),
    )
    lengths = ("", "0", "8", "08", "008", "+8", "-1", "32", "33", "128", "129", "8 ", "8/8", "255.0.0.0", "x")
    hosts = [f"{address}/{length}" for address, length in itertools.product(addresses, lengths)]
    theirs = verdicts("AclJudge", [["host", each] for each in hosts])
    ours = [["InvalidRequestException" if network_of(each) is None else "valid"] for each in hosts]
    assert dict(zip(hosts, ours, strict=True)) == dict(zip(hosts, theirs, strict=True))
