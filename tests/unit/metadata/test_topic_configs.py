"""Topic configs: known names, and values in range."""

from __future__ import annotations

import pytest

from raftkafka.metadata.topic_configs import spelled, why_invalid


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("cleanup.policy", "delete"),
        ("cleanup.policy", "compact"),
        ("cleanup.policy", "compact, delete"),
        ("compression.type", "zstd"),
        ("min.cleanable.dirty.ratio", "0.5"),
        ("min.insync.replicas", "2"),
        ("retention.ms", "-1"),
        ("retention.bytes", "9223372036854775807"),
        ("unclean.leader.election.enable", "false"),
        ("unclean.leader.election.enable", " True "),
        ("retention.ms", " 5"),
        ("leader.replication.throttled.replicas", "0:1, 1:2"),
        ("remote.storage.enable", "False"),
        ("message.downconversion.enable", "false"),
        ("message.format.version", "3.0-IV1"),
        ("compression.zstd.level", "19"),
        ("compression.gzip.level", "-1"),
        ("local.retention.ms", "-2"),
    ],
)
def test_legal(key, value):
    assert why_invalid(key, value) is None


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("cleanup.policy", "compact,compact"),
        ("cleanup.policy", "delete,"),
        ("cleanup.policy", "shred"),
        ("compression.type", "rar"),
        ("min.cleanable.dirty.ratio", "nan"),
        ("min.cleanable.dirty.ratio", "1.5"),
        ("min.insync.replicas", "0"),
        ("retention.ms", "-2"),
        ("retention.ms", "--1"),
        ("retention.ms", "1e3"),
        ("retention.ms", "\u0661"),
        ("retention.ms", ""),
        ("retention.bytes", "9" * 5_000),
        ("retention.bytes", "9223372036854775808"),
        ("unclean.leader.election.enable", "yes"),
    ],
)
def test_illegal(key, value):
    assert key in why_invalid(key, value)


def test_unknown():
    assert why_invalid("retention.mss", "1") == "Unknown topic config name: retention.mss"


@pytest.mark.parametrize(
    ("key", "value", "why"),
    [
        ("max.decompressed.message.bytes", "1", "the limit is fixed, only 2147483639 is possible"),
        ("compression.zstd.level", "23", "expected an integer from -131072 to 22"),
        ("message.format.version", "new", "a version such as 3.0"),
    ],
)
def test_what_is_missing_here_is_refused(key, value, why):
    assert why in why_invalid(key, value)


def test_one_spelling_is_stored_and_nothing_without_effect():
    given = {
        "cleanup.policy": "compact , delete",
        "unclean.leader.election.enable": "TRUE",
        "retention.ms": " +5",
        "compression.type": "zstd ",
        "remote.storage.enable": "false",
    }
    assert spelled(given) == {
        "cleanup.policy": "compact,delete",
        "unclean.leader.election.enable": "true",
        "retention.ms": "5",
        "compression.type": "zstd",
        "remote.storage.enable": "false",
    }
    assert spelled({"retention.ms": None, "compression.zstd.level": None}) == {"retention.ms": None}


@pytest.mark.parametrize("policy", ["", " "])
def test_the_cleanup_policy_may_be_empty(policy):
    assert why_invalid("cleanup.policy", policy) is None
    assert spelled({"cleanup.policy": policy}) == {"cleanup.policy": ""}
