"""SyncScopes keeps the prefixes of cluster files in znodes."""

from __future__ import annotations

import pytest

from raftkafka.metadata.decide import scopes
from raftkafka.model.api.scopes import SyncScopes
from raftkafka.model.errors import ErrorCode


def sync(cluster, prefix="", claimed=(), released=()):
    decision = scopes.decide_sync_scopes(cluster.image, SyncScopes(prefix=prefix, claimed=claimed, released=released))
    if decision.commands:
        cluster.apply(*decision.commands)
    response = decision.respond(cluster.image)
    return response.error_code or {(each.section, each.prefix) for each in response.prefixes}


@pytest.mark.parametrize("prefix", ["shop.", "..", "a/b:c%2F", "CN=Zoë \U0001f600\0", "\U0001f600" * 249])
def test_a_prefix_is_stored_until_it_is_released(cluster, prefix):
    assert sync(cluster) == sync(cluster, prefix, released=("users",)) == set()
    for _ in range(2):
        assert sync(cluster, prefix, ("topics", "users")) == {("topics", prefix), ("users", prefix)}
    assert sync(cluster, prefix, released=("users",)) == sync(cluster) == {("topics", prefix)}


@pytest.mark.parametrize(
    "asked", [("", ("topics",)), ("x" * 250, ("topics",)), ("a", ("../id",)), ("a", ("acls",), ("acls",))]
)
def test_an_invalid_request_stores_nothing(cluster, asked):
    assert (sync(cluster, *asked), sync(cluster)) == (ErrorCode.INVALID_REQUEST, set())


def test_the_number_of_prefixes_is_limited(cluster, monkeypatch):
    monkeypatch.setattr(scopes, "PREFIXES_MAX", 2)
    sync(cluster, "a", ("topics",))
    assert sync(cluster, "b", ("topics", "acls")) is ErrorCode.POLICY_VIOLATION
    assert sync(cluster, "b", ("topics",)) == {("topics", "a"), ("topics", "b")}
