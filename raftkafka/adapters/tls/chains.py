"""The path from a certificate to its authority, and the dates of that path."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import datetime
from typing import NamedTuple

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm

from raftkafka.model.errors import CorruptionError
from raftkafka.security.store_entries import certificate_of


class TrustPath(NamedTuple):
    """The certificates that a peer verifies, the leaf first. If `is_trusted`, the last one is an anchor."""

    certificates: list[x509.Certificate]
    is_trusted: bool


def parsed(encoded: Iterable[bytes]) -> list[x509.Certificate]:
    """Omits certificates that only OpenSSL can read."""
    found = []
    for each in encoded:
        with suppress(CorruptionError):
            found.append(certificate_of(each))
    return found


def path_of(chain: Sequence[x509.Certificate], anchors: Sequence[x509.Certificate], now: datetime) -> TrustPath:
    """Like OpenSSL, prefer an anchor to the rest of the chain, so that an unused cross-signature does not count."""
    path = [chain[0]]
    while True:
        last = path[-1]
        if last in anchors:
            return TrustPath(path, is_trusted=True)
        issuers = _issuers(last, anchors) or _issuers(last, [each for each in chain if each not in path])
        if not issuers:
            return TrustPath(path, is_trusted=False)
        # An authority may have several certificates for one key.
        path.append(max(issuers, key=lambda each: (each.not_valid_before_utc <= now, each.not_valid_after_utc)))


def _issuers(certificate: x509.Certificate, candidates: Sequence[x509.Certificate]) -> list[x509.Certificate]:
    found = []
    for each in candidates:
        with suppress(ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
            certificate.verify_directly_issued_by(each)
            found.append(each)
    return found


def out_of_date(path: TrustPath, now: datetime) -> str:
    """Why the path is not valid now; empty if it is."""
    for each in path.certificates:
        name = f"the certificate '{each.subject.rfc4514_string()}'"
        if now > each.not_valid_after_utc:
            return f"{name} expired on {each.not_valid_after_utc:%Y-%m-%d at %H:%M:%S} UTC"
        if now < each.not_valid_before_utc:
            return f"{name} is not valid before {each.not_valid_before_utc:%Y-%m-%d %H:%M:%S} UTC"
    return ""
