"""The connection rate of an address."""

from __future__ import annotations

from raftkafka.metadata.ip_rates import EVERY_ADDRESS, Rates


def test_a_rate_applies_to_every_spelling_of_its_address():
    rates = Rates()
    stored = {"0:0:0:0:0:0:0:1": 1.0, "::1": 5.0, "10.0.0.1": 0.0, "fe80::1": 3.0, "fe80::1%7": 4.0, EVERY_ADDRESS: 9.0}
    expected = {"::1": 1.0, "::ffff:10.0.0.1": 0.0, "fe80::1%2": 3.0, "fe80::1%7": 4.0, "::2": 9.0, "": 9.0}
    assert {host: rates.of(stored, host) for host in expected} == expected
    assert rates.of({"10.0.0.2": 2.0}, "::1") is None
