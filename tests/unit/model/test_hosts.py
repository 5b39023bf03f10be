"""The address of a socket's peer, and Java's spelling of it."""

from __future__ import annotations

import pytest

from raftkafka.model.hosts import as_java_writes, host_of


@pytest.mark.parametrize(
    ("peer", "shown"),
    [
        (("10.0.0.1", 9), "10.0.0.1"),
        (("::ffff:10.0.0.1", 9, 0, 0), "10.0.0.1"),
        (("2001:db8::a", 9, 0, 0), "2001:db8:0:0:0:0:0:a"),
        (("fe80::1", 9, 0, 2), "fe80:0:0:0:0:0:0:1%2"),
        (None, ""),
    ],
)
def test_a_peer_is_shown_as_kafka_shows_it(peer, shown):
    assert as_java_writes(host_of(peer)) == shown
