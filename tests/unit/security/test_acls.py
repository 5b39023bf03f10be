"""ACLs: order of evaluation, patterns, and what a right includes."""

from __future__ import annotations

from itertools import product

import pytest

from raftkafka.model.rights import AclBinding, PatternType
from raftkafka.model.rights import AclOperation as Operation
from raftkafka.model.rights import AclPermission as Permission
from raftkafka.model.rights import AclResourceType as ResourceType
from raftkafka.security.acls import Caller, Rights

ALICE = Caller(principal="User:alice", host="10.0.0.1")
ALLOW, DENY = Permission.ALLOW, Permission.DENY


def acl(permission, operation, name, *, prefixed=False, principal="User:alice", host="*", kind=ResourceType.TOPIC):
    return AclBinding(
        resource_type=kind,
        resource_name=name,
        pattern_type=PatternType.PREFIXED if prefixed else PatternType.LITERAL,
        principal=principal,
        host=host,
        operation=operation,
        permission_type=permission,
    )


def reads(*acls, name="orders", caller=ALICE, operation=Operation.READ, **settings):
    return Rights(acls, **settings).allows(caller, operation, ResourceType.TOPIC, name)


def test_without_acls_the_setting_decides():
    assert not reads()
    assert reads(allow_without_acls=True)
    assert not reads(acl(ALLOW, Operation.WRITE, "orders"), allow_without_acls=True)
    assert reads(acl(ALLOW, Operation.READ, "payments"), allow_without_acls=True)


@pytest.mark.parametrize(
    ("given", "allowed"),
    [
        (acl(ALLOW, Operation.READ, "orders"), True),
        (acl(ALLOW, Operation.ALL, "orders"), True),
        (acl(ALLOW, Operation.READ, "*"), True),
        (acl(ALLOW, Operation.READ, "ord", prefixed=True), True),
        (acl(ALLOW, Operation.READ, "orders", prefixed=True), True),
        (acl(ALLOW, Operation.READ, "orders-", prefixed=True), False),
        (acl(ALLOW, Operation.READ, "ord"), False),
        (acl(ALLOW, Operation.READ, "ordinary", prefixed=True), False),
        (acl(ALLOW, Operation.READ, "*", prefixed=True), False),
        (acl(ALLOW, Operation.READ, "orders", principal="User:*"), True),
        (acl(ALLOW, Operation.READ, "orders", principal="User:bob"), False),
        (acl(ALLOW, Operation.READ, "orders", host="10.0.0.1"), True),
        (acl(ALLOW, Operation.READ, "orders", host="10.0.0.2"), False),
        (acl(ALLOW, Operation.READ, "orders", kind=ResourceType.GROUP), False),
    ],
)
def test_patterns_principals_and_hosts(given, allowed):
    assert reads(given) is allowed


def test_deny_goes_before_allow_and_super_users_before_both():
    acls = [acl(ALLOW, Operation.ALL, "orders"), acl(DENY, Operation.READ, "o", prefixed=True, principal="User:*")]
    assert not reads(*acls)
    assert reads(*acls, operation=Operation.WRITE)
    assert reads(*acls, super_users=["User:alice"])


def test_allowing_to_read_includes_describing_and_denying_does_not():
    assert reads(acl(ALLOW, Operation.READ, "orders"), operation=Operation.DESCRIBE)
    assert reads(acl(ALLOW, Operation.ALTER_CONFIGS, "orders"), operation=Operation.DESCRIBE_CONFIGS)
    assert not reads(acl(ALLOW, Operation.DESCRIBE, "orders"))
    assert reads(
        acl(DENY, Operation.READ, "orders"), acl(ALLOW, Operation.DESCRIBE, "orders"), operation=Operation.DESCRIBE
    )


@pytest.mark.parametrize(
    ("acls", "allowed"),
    [
        ([], False),
        ([acl(ALLOW, Operation.WRITE, "orders")], True),
        ([acl(ALLOW, Operation.WRITE, "orders"), acl(DENY, Operation.WRITE, "orders")], False),
        ([acl(ALLOW, Operation.WRITE, "orders"), acl(DENY, Operation.WRITE, "ord", prefixed=True)], False),
        ([acl(ALLOW, Operation.WRITE, "ord", prefixed=True), acl(DENY, Operation.WRITE, "orders")], True),
        ([acl(ALLOW, Operation.WRITE, "*"), acl(DENY, Operation.WRITE, "ord", prefixed=True)], True),
        ([acl(ALLOW, Operation.WRITE, "orders"), acl(DENY, Operation.ALL, "*")], False),
    ],
)
def test_writing_to_any_topic(acls, allowed):
    assert Rights(acls).allows_on_any(ALICE, Operation.WRITE, ResourceType.TOPIC) is allowed


@pytest.mark.parametrize(
    ("named", "client", "matches"),
    [
        ("10.0.0.0/8", "10.255.255.255", True),
        ("10.0.0.0/8", "11.0.0.0", False),
        ("10.0.0.77/24", "10.0.0.0", True),
        ("10.0.0.0/8", "::ffff:10.0.0.1", True),
        ("0.0.0.0/0", "::1", False),
        ("::/0", "10.0.0.1", False),
        ("::/0", "::ffff:10.0.0.1", False),
        ("0.0.0.0/0", "", False),
        ("2001:db8::/32", "2001:db8:1::7", True),
        ("2001:db8::/32", "2001:db9::7", False),
        ("0:0:0:0:0:0:0:1", "::1", True),
        ("::1", "::1", True),
        ("::1", "0.0.0.1", False),
        ("2001:0DB8::7", "2001:db8::7", True),
        ("10.0.0.1", "::ffff:10.0.0.1", True),
        ("::ffff:10.0.0.1", "10.0.0.1", True),
        ("fe80::/10", "fe80::1%2", True),
        ("fe80::1", "fe80::1%2", True),
        ("fe80:0:0:0:0:0:0:1%2", "fe80::1%2", True),
        ("fe80::1%3", "fe80::1%2", False),
        ("fe80::%2/64", "fe80::1%2", True),
        ("no%address", "no%address", True),
        ("localhost", "127.0.0.1", False),
        ("10.0.0.0/33", "10.0.0.0", False),
    ],
)
def test_hosts_are_compared_by_value(named, client, matches):
    caller = Caller(principal="User:alice", host=client)
    allow, deny = acl(ALLOW, Operation.READ, "orders", host=named), acl(DENY, Operation.READ, "orders", host=named)
    assert reads(allow, caller=caller) is matches
    assert reads(deny, acl(ALLOW, Operation.READ, "*"), caller=caller) is not matches
    assert Rights([allow]).allows_on_any(caller, Operation.READ, ResourceType.TOPIC) is matches


def test_a_client_whose_zone_is_unknown_is_denied_but_not_allowed_by_a_zone():
    caller = Caller(principal="User:alice", host="fe80::1")
    assert not reads(acl(ALLOW, Operation.READ, "*", host="fe80::1%2"), caller=caller)
    assert not reads(acl(ALLOW, Operation.READ, "*"), acl(DENY, Operation.READ, "*", host="fe80::1%2"), caller=caller)


def test_each_spelling_of_a_user_counts():
    caller = Caller(principal="User:alice", host="10.0.0.1", aliases=("User:former",))
    assert reads(acl(ALLOW, Operation.READ, "*", principal="User:former"), caller=caller)
    assert reads(caller=caller, super_users=["User:former"])
    deny = acl(DENY, Operation.READ, "*", principal="User:former")
    assert not reads(acl(ALLOW, Operation.READ, "*"), deny, caller=caller)
    assert not Rights([acl(ALLOW, Operation.READ, "a"), deny]).allows_on_any(caller, Operation.READ, ResourceType.TOPIC)


IMPLIED = {
    Operation.READ: Operation.DESCRIBE,
    Operation.WRITE: Operation.DESCRIBE,
    Operation.DELETE: Operation.DESCRIBE,
    Operation.ALTER: Operation.DESCRIBE,
    Operation.ALTER_CONFIGS: Operation.DESCRIBE_CONFIGS,
}


def verdicts(rights, operation, names, caller=ALICE):
    """The permitted names. The test for one name and that for a long list must agree."""
    of_many = rights.test_of(rights.grants(caller, operation, ResourceType.TOPIC))
    permitted = [each for each in names if rights.allows(caller, operation, ResourceType.TOPIC, each)]
    assert list(filter(of_many, names)) == permitted
    return permitted


def test_an_allow_covers_what_its_operation_includes_and_a_deny_only_its_own():
    operations = list(Operation)[3:]
    for given in (Operation.ALL, *operations):
        allowing = Rights([acl(ALLOW, given, "a")])
        denying = Rights([acl(DENY, given, "a"), acl(ALLOW, Operation.ALL, "a")])
        for asked in operations:
            is_named = given in (asked, Operation.ALL)
            assert bool(verdicts(allowing, asked, "a")) == (is_named or IMPLIED.get(given) is asked), (given, asked)
            assert bool(verdicts(denying, asked, "a")) != is_named, (given, asked)


PATTERNS = {
    ("*", False): {"a", "ab", "abc", "abd", "b"},
    ("ab", False): {"ab"},
    ("a", True): {"a", "ab", "abc", "abd"},
    ("ab", True): {"ab", "abc", "abd"},
    ("abc", True): {"abc"},
    ("b", False): {"b"},
}
"""The names that each literal and prefixed pattern matches."""


@pytest.mark.parametrize("is_open", [False, True])
def test_each_pair_of_an_allow_and_a_deny(is_open):
    names = sorted(PATTERNS["*", False])
    for (allowed, by_allow), (denied, by_deny) in product(PATTERNS.items(), repeat=2):
        acls = [
            acl(ALLOW, Operation.WRITE, allowed[0], prefixed=allowed[1]),
            acl(DENY, Operation.WRITE, denied[0], prefixed=denied[1]),
            acl(ALLOW, Operation.ALL, "b", principal="User:bob"),
        ]
        rights = Rights(acls, allow_without_acls=is_open)
        unnamed = set(names) - by_allow - by_deny - {"b"} if is_open else set()
        assert verdicts(rights, Operation.WRITE, names) == sorted(by_allow - by_deny | unnamed), acls
        # Other names than these remain if the ALLOW is a prefix and the DENY is not, or if no ACL names them.
        has_more = denied[0] != "*" and (is_open or (allowed[1] and not denied[1]))
        assert rights.allows_on_any(ALICE, Operation.WRITE, ResourceType.TOPIC) == bool(by_allow - by_deny or has_more)


def test_names_and_prefixes_of_several_lengths_add_up():
    acls = [
        acl(ALLOW, Operation.READ, name, prefixed=is_prefix) for name, is_prefix in (("xyz", 1), ("a", 1), ("b", 0))
    ]
    assert verdicts(Rights(acls), Operation.READ, ["a", "ab", "b", "bc", "xy", "xyz"]) == ["a", "ab", "b", "xyz"]


@pytest.mark.parametrize(
    ("acls", "allowed"),
    [
        ([acl(ALLOW, Operation.ALL, "orders")], True),
        ([acl(ALLOW, Operation.READ, "orders")], False),
        ([acl(ALLOW, Operation.WRITE, "orders", kind=ResourceType.TRANSACTIONAL_ID)], False),
        ([acl(ALLOW, Operation.WRITE, "orders"), acl(DENY, Operation.READ, "*")], True),
        (
            [
                acl(ALLOW, Operation.WRITE, "a"),
                acl(ALLOW, Operation.WRITE, "b"),
                acl(DENY, Operation.ALL, "a", prefixed=True),
            ],
            True,
        ),
    ],
)
def test_only_acls_of_the_operation_decide_about_any_topic(acls, allowed):
    assert Rights(acls).allows_on_any(ALICE, Operation.WRITE, ResourceType.TOPIC) is allowed


@pytest.mark.parametrize(
    ("client", "is_allowed", "is_denied"), [("%2", True, True), ("%3", False, False), ("", False, True)]
)
def test_a_zone_applies_to_lists_too(client, is_allowed, is_denied):
    caller = Caller(principal="User:alice", host=f"fe80::1{client}")
    acls = [
        acl(ALLOW, Operation.READ, "a", host="fe80::1%2"),
        acl(ALLOW, Operation.READ, "b"),
        acl(DENY, Operation.READ, "b", host="fe80::1%2"),
    ]
    assert verdicts(Rights(acls), Operation.READ, "ab", caller) == ["a"] * is_allowed + ["b"] * (not is_denied)
