"""How many connections per second an address may make, `connection_creation_rate` of KIP-612: decided and applied. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from typing import Final

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.commands import SetIpRate
from raftkafka.model.errors import ErrorCode
from raftkafka.model.hosts import Address, address_of
from raftkafka.model.ids import RaftIndex

KEY: Final = "connection_creation_rate"
EVERY_ADDRESS: Final = ""
"""The default for addresses without their own rate."""
ADDRESSES_MAX: Final = 10_000


def why_not_rate(address: str, value: float) -> str | None:
    """Why the address or rate is invalid, or None."""
    if address != EVERY_ADDRESS:
        try:
            ipaddress.ip_address(address)
        except ValueError:
            return f"{address} is not a valid IP address"
    if value != value // 1 or not 0 <= value < 1 << 31:
        return f"Quota {KEY} must be a whole number of at least 0, not {value:g}"
    return None


class Rates:
    """Finds the rate of a client's address under any spelling of that address."""

    def __init__(self) -> None:
        self._stored: Mapping[str, float] = {}
        self._by_address: dict[Address | None, float] = {}

    def of(self, stored: Mapping[str, float], host: str) -> float | None:
        """`stored` is the image's `ip_rates`. If it has several spellings of one address, the lowest rate applies."""
        if not stored:
            return None
        if stored is not self._stored:
            falling = sorted(stored.items(), key=lambda each: -each[1])
            self._stored, self._by_address = stored, {address_of(text): rate for text, rate in falling}
        address = address_of(host)
        for key in () if address is None else (address, Address(address.ip)):
            if key in self._by_address:
                return self._by_address[key]
        return stored.get(EVERY_ADDRESS)


def set_rate(draft: Draft, _: RaftIndex, command: SetIpRate) -> ErrorCode:
    if command.rate is not None and why_not_rate(command.address, command.rate) is not None:
        return ErrorCode.INVALID_REQUEST
    if command.rate is not None and command.address not in draft.ip_rates and len(draft.ip_rates) >= ADDRESSES_MAX:
        return ErrorCode.POLICY_VIOLATION
    draft.set_ip_rate(command.address, command.rate)
    return ErrorCode.NONE
