"""The indexes of the ACLs: they find what a scan finds, without one, and copies do not affect each other."""

from __future__ import annotations

from itertools import product
from random import Random

from raftkafka.model.acl_table import AclTable
from raftkafka.model.rights import AclBinding, AclFilter
from raftkafka.security.acls import Caller, Rights

NAMES = ("*", "a", "ab", "abc", "b")
PRINCIPALS = ("User:*", "User:x", "User:y")
HOSTS = ("*", "192.0.2.1", "192.0.2.0/24", "::ffff:192.0.2.1")
EVERY = [
    AclBinding(
        resource_type=kind,
        resource_name=name,
        pattern_type=pattern,
        principal=principal,
        host=host,
        operation=operation,
        permission_type=permission,
    )
    for kind, name, pattern, principal, host, operation, permission in product(
        (2, 3), NAMES, (3, 4), PRINCIPALS, HOSTS, (2, 3, 8), (2, 3)
    )
]


def test_filters_find_what_a_scan_finds_in_the_same_order():
    acls = Random(1).sample(EVERY, 100)
    filters = [
        AclFilter(resource_type=kind, resource_name=name, pattern_type=pattern, principal=principal, host=host)
        for kind, name, pattern, principal, host in product(
            (1, 2), (None, "", "abcd", *NAMES), (1, 2, 3, 4), (None, "", *PRINCIPALS[:2]), (None, *HOSTS[:2])
        )
    ]
    assert AclTable(acls).matching(filters) == {each: tuple(filter(each.matches, acls)) for each in filters}


def test_filters_with_a_name_a_principal_or_a_host_do_not_scan(monkeypatch):
    table = AclTable(
        AclBinding(resource_type=2, resource_name=name, principal=f"User:{n}", host=f"192.0.2.{n}", operation=3)
        for n in range(200)
        for name in (f"t{n}", "common")
    )
    tried = []
    matches = AclFilter.matches
    monkeypatch.setattr(AclFilter, "matches", lambda *both: tried.append(both) or matches(*both))
    found = table.matching(
        [
            AclFilter(resource_name="t1"),
            AclFilter(resource_name="t2", pattern_type=2),
            AclFilter(resource_name="common", principal="User:3"),
            AclFilter(resource_name="common", principal="User:4", host="192.0.2.4"),
            AclFilter(principal="User:5"),
            AclFilter(host="192.0.2.6"),
        ]
    )
    assert list(map(len, found.values())) == [1, 1, 1, 1, 2, 2]
    assert len(tried) == 9


def test_a_changed_copy_equals_a_new_table_and_leaves_its_original_alone():
    random, table, versions = Random(2), AclTable(), []
    some = random.sample(EVERY, 40)
    for _ in range(50):
        table = table.copy()
        for acl in random.choices(some, k=8):
            (table.remove if acl in table else table.add)(acl)
        versions.append((table, list(table)))
    for table, acls in versions:
        fresh = AclTable(acls)
        assert list(table) == acls
        assert (table.by_pattern, table.by_principal) == (fresh.by_pattern, fresh.by_principal)
        assert (dict(table.prefix_lengths), dict(table.host_bits)) == (fresh.prefix_lengths, fresh.host_bits)


def test_the_test_of_many_names_agrees_with_single_decisions():
    random, names = Random(3), (*NAMES, "abcd", "c")
    caller = Caller(principal="User:x", host="192.0.2.1")
    for turn in range(400):
        rights = Rights(random.sample(EVERY, turn % 12), allow_without_acls=turn % 5 < 2)
        allows = rights.test_of(rights.grants(caller, 8, 2))
        assert list(map(allows, names)) == [rights.allows(caller, 8, 2, name) for name in names]
